// The specification of a service as the API shows it. Released clients expect some fields of the template beside
// `task`, and the name of the image as the first word of the command.
import { z } from 'zod'
import { present } from '../../base/present.ts'
import { jobSettings, serviceSettings, type ServiceSpec, type ServiceTemplate, storedTemplate } from './rows.ts'
import { shownConstraint } from './spec/constraints.ts'
import { SERVICE_MODES } from './spec/modes.ts'
import { optionsOf, serviceOptions } from './spec/task-options.ts'

const stored = storedTemplate.shape
const nullableText = z.string().nullable().default(null)

export const basicTask = z.object({
  command: stored.command.min(1),
  env: stored.env,
  workdir: nullableText,
  user: nullableText,
  hostname: nullableText,
  runtime: stored.runtime,
  rootfs: nullableText,
  ...storedTemplate.pick({ stopGraceMs: true, networks: true, restart: true, constraints: true, force: true }).shape,
})

export const taskParts = z.object({
  ...storedTemplate.pick({ health: true, resources: true, secrets: true, configs: true, mounts: true, readOnly: true })
    .shape,
  tty: z.literal(true).optional(),
  image: z
    .object({ reference: z.string().min(1), entrypoint: stored.entrypoint, noHealthcheck: z.literal(true).optional() })
    .optional(),
})

export const shownShape = z.object({
  ...serviceSettings.shape,
  mode: z.enum(SERVICE_MODES),
  maxConcurrent: jobSettings.shape.maxConcurrent,
  task: basicTask.extend(serviceOptions.shape),
  ...taskParts.shape,
})
export type ShownSpec = z.output<typeof shownShape>

export function shownSpec({ submitted: _submitted, task, ...settings }: ServiceSpec): ShownSpec {
  const { constraints, job } = task
  return {
    ...settings,
    ...(job && present({ mode: `${settings.mode}-job` as const, maxConcurrent: job.maxConcurrent })),
    task: { ...basicTaskOf(task), constraints: constraints.map(shownConstraint), ...optionsOf(serviceOptions, task) },
    ...partsOf(task),
  }
}

/** Older nodes hash this object, so the order of its keys must not change. */
export function basicTaskOf(task: ServiceTemplate): z.output<typeof basicTask> {
  const { env, workdir = null, user = null, hostname = null, runtime, rootfs = null } = task
  const { networks, stopGraceMs, restart, constraints, force } = task
  const command = task.imageName === undefined ? task.command : [task.imageName, ...task.command]
  return { command, env, workdir, user, hostname, runtime, rootfs, networks, stopGraceMs, restart, constraints, force }
}

/** A part that has its default is left out. */
export function partsOf(task: ServiceTemplate): z.output<typeof taskParts> {
  const { health, resources, secrets, configs, mounts, readOnly, tty, image, entrypoint, noHealthcheck } = task
  return present({
    health,
    resources,
    secrets,
    configs,
    mounts: mounts?.length ? mounts : undefined,
    readOnly: readOnly || undefined,
    tty: tty || undefined,
    image: image === undefined ? undefined
      : present({ reference: image, entrypoint, noHealthcheck: noHealthcheck || undefined }),
  })
}
