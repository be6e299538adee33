// Checks a request against the API's schema before it is sent, and names the key of the stack file that is wrong.
import type { z } from 'zod'
import { OPTIONS } from '../../../options/table.ts'
import { type Locate, mistake, type Path, type Refuse } from './mistake.ts'

/** Fields of requests -> keys of the stack file, unless that is the field in snake case. */
const SERVICE_KEYS = new Map<string, string | undefined>(OPTIONS.filter(({ dockerPath }) => dockerPath !== undefined)
  .map(({ composeKey, field }) => [field, composeKey]))
const OTHER_KEYS = new Map([['subnet', 'ipam.config'], ['gateway', 'ipam.config']])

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
  const keys = where[0] === 'services' ? SERVICE_KEYS : OTHER_KEYS
  const exact = keys.get(`${field}.${inner[0]}`)
  const key = exact ?? keys.get(field) ?? field.replaceAll(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)
  const detail = inner.slice(exact === undefined ? 0 : 1).filter(part => !/^\d+$/.test(part)).map(part => `${part}: `)
  const unit = issue.path.some(part => String(part).endsWith('Ms')) ? ' (milliseconds)' : ''
  return mistake(locate([...where, ...key.split('.')]), `${detail.join('')}${issue.message}${unit}`)
}
