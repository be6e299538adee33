// Checks a request against the API's schema before it is sent, and names the key of the stack file that is wrong.
import type { z } from 'zod'
import { type Locate, mistake, type Path, type Refuse } from './mistake.ts'

/** Fields of requests -> keys of the stack file, unless that is the field in snake case. */
const KEYS: Readonly<Record<string, string>> = {
  env: 'environment', workdir: 'working_dir', stopGraceMs: 'stop_grace_period', mounts: 'volumes',
  health: 'healthcheck', replicas: 'deploy.replicas', constraints: 'deploy.placement.constraints',
  restart: 'deploy.restart_policy', update: 'deploy.update_config', rollback: 'deploy.rollback_config',
  resources: 'deploy.resources', 'resources.ulimits': 'ulimits', subnet: 'ipam.config', gateway: 'ipam.config',
  'health.intervalMs': 'healthcheck.interval', 'health.timeoutMs': 'healthcheck.timeout',
  'health.retries': 'healthcheck.retries', 'restart.maxAttempts': 'deploy.restart_policy.max_attempts',
  hosts: 'extra_hosts', groups: 'group_add', containerLabels: 'labels', placementPrefs: 'deploy.placement.preferences',
  logOptions: 'logging.options', maxReplicasPerNode: 'deploy.placement.max_replicas_per_node',
}

/** @returns whether the request is valid */
export function checkRequest(schema: z.ZodType, body: unknown, where: Path,
  { locate, refuse }: Readonly<{ locate: Locate; refuse: Refuse }>): boolean {
  const { issues = [] } = schema.safeParse(body).error ?? {}
  for (const issue of issues) refuse(mistakeOf(issue, where, locate))
  return issues.length === 0
}

function mistakeOf(issue: z.core.$ZodIssue, where: Path, locate: Locate): ReturnType<typeof mistake> {
  const [field, ...inner] = issue.path.map(String)
  if (field === undefined) return mistake(locate(where), issue.message)
  const exact = KEYS[`${field}.${inner[0]}`]
  const key = exact ?? (field === 'labels' && where[0] === 'services' ? 'deploy.labels'
    : KEYS[field] ?? field.replaceAll(/[A-Z]/g, letter => `_${letter.toLowerCase()}`))
  const detail = inner.slice(exact === undefined ? 0 : 1).filter(part => !/^\d+$/.test(part)).map(part => `${part}: `)
  const unit = issue.path.some(part => String(part).endsWith('Ms')) ? ' (milliseconds)' : ''
  return mistake(locate([...where, ...key.split('.')]), `${detail.join('')}${issue.message}${unit}`)
}
