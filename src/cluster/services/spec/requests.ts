// What a service can be created with, and how it can be changed.
import { z } from 'zod'
import { canonicalIp } from '../../../base/ip.ts'
import { labelsOf, name, oneOf, text, whole } from '../../../base/schemas.ts'
import { DURATION_MS_MAX } from './limits.ts'
import { PORT_FAMILIES, SERVICE_MODES } from './modes.ts'
import { ALLOW_EXPECTED, ALLOWED_CIDRS_MAX, allowedCidr } from './port-allow.ts'
import { hostIpProblem } from './port-claims.ts'
import { PUBLISHED_PORTS_MAX } from './port-ranges.ts'
import { resourcesChange } from './resources.ts'
import { REPLICAS_MAX, slotOrigin } from '../rows.ts'
import { linuxCapabilities, serviceOptions, type ServiceOptions } from './task-options.ts'
import { orImage, taskTemplate } from './task-template.ts'

export const SERVICE_LABELS_MAX = 1024
const ATTEMPTS_MAX = 1_000_000

/** Docker's clients specify nanoseconds, so there may be a fraction. */
const ms = z.number({ error: `must be a number from 0 to ${DURATION_MS_MAX}` }).min(0).max(DURATION_MS_MAX)
const port = whole(1, 65_535)
const which = z.string().min(1).max(63)
/** The size of the whole service limits the values. */
const labels = labelsOf(z.string(), SERVICE_LABELS_MAX)
const names = z.array(text)
const attachments = z.array(z.strictObject({
  network: which,
  aliases: z.array(name).default([]),
  address: text.optional().describe('The VIP in this network. Default: the present one, or the next free address'),
  address6: text.optional().describe('The IPv6 VIP, which has the same host number as `address`'),
  isAddressOptional: z.boolean().optional().describe('Ignore an address that cannot be assigned, with a warning'),
}))
const protocol = oneOf('tcp', 'udp').default('tcp')
const hostIp = z.string().refine(address => hostIpProblem(address) === null,
  { error: ({ input }) => `is not a host address: ${hostIpProblem(String(input))}` }).overwrite(canonicalIp)
const allow = z.array(z.string().refine(cidr => allowedCidr(cidr) !== null, `is invalid: ${ALLOW_EXPECTED}`))
  .min(1, 'must not be empty; omit it to accept all clients')
  .max(ALLOWED_CIDRS_MAX, `must have at most ${ALLOWED_CIDRS_MAX} entries`)
  .overwrite(cidrs => [...new Set(cidrs.map(cidr => allowedCidr(cidr) ?? cidr))])

const publish = z.strictObject({
  protocol,
  mode: oneOf('ingress', 'host').default('ingress'),
  published: port.optional().describe('Default: a free port from 30000 to 32767'),
  target: port,
  source: z.enum(['node', 'preserve']).optional(),
  hostIp: hostIp.optional()
    .describe('Publish only on this host address; "0.0.0.0" and "::" mean all of one family. Default: all addresses'),
  family: oneOf(...PORT_FAMILIES).optional().describe('The clients that the port accepts. Default: the family of '
    + '`hostIp`, or "both"; "ipv4" for a service that an older release published'),
  allow: allow.optional().describe('Accept only clients in these CIDRs or with these addresses. Default: all clients'),
})
export type PortInput = z.output<typeof publish>

const restart = z.strictObject({
  condition: oneOf('any', 'on-failure', 'none').default('any'),
  delayMs: ms.default(5000),
  maxAttempts: whole(0, ATTEMPTS_MAX).nullable().default(null).describe('null: unlimited'),
})

const policy = z.strictObject({
  parallelism: whole(0, REPLICAS_MAX).default(1)
    .describe('Maximum number of tasks updated simultaneously; 0: all at once'),
  delayMs: ms.default(0),
  order: oneOf('stop-first', 'start-first').default('stop-first'),
  failureAction: oneOf('pause', 'continue', 'rollback').default('pause'),
  monitorMs: ms.default(5000).describe('A new task that fails within this time counts as a failed update'),
  maxFailureRatio: z.number({ error: 'must be a number from 0 to 1' }).min(0).max(1).optional()
    .describe('Fraction of tasks that may fail before `failureAction` applies; default: 0'),
})
export const DEFAULT_POLICY = policy.parse({})
/** A rollback that fails is not rolled back. */
const backPolicy = policy.extend({ failureAction: oneOf('pause', 'continue').default('pause') })

const { configs, env, health, hostname, image, mounts, rootfs, secrets, stopSignal, user, workdir } = taskTemplate.shape
/** Here null means the default. */
const template = taskTemplate.extend({
  ...serviceOptions.shape, stopSignal: stopSignal.nullable(),
  logDriver: serviceOptions.shape.logDriver.nullable(),
  workdir: workdir.nullable(), user: user.nullable(), hostname: hostname.nullable(), rootfs: rootfs.nullable(),
  health: health.nullable().describe("null: the image's check, or none"),
})

/** The planner checks the range, so that every wrong number gets the same message. */
const replicas = z.int({ error: 'must be a whole number' })
const maxConcurrent = whole(0, Number.MAX_SAFE_INTEGER).optional()
  .describe('Maximum number of tasks of a replicated job that run at once; default: 0, unlimited')
const settings = z.strictObject({
  endpointMode: oneOf('vip', 'dnsrr').default('vip'),
  scheduler: oneOf('rr', 'wrr', 'lc', 'sh', 'maglev').default('rr'),
  weights: z.record(z.string().regex(/^\d{1,4}$/, 'the slot must be a number'), whole(0, 65_535)).default({})
    .describe('Weights by slot for the "wrr" and "lc" schedulers; default: 1'),
})

/** What the name of an image resolved to. */
export const pinnedShape = z.strictObject({
  name: text.min(1), reference: text.min(1), fault: z.string().nullable().describe('Why `reference` has no digest'),
})
export type Pinned = z.output<typeof pinnedShape>

export const requestedOrigins = z.record(z.string().min(1).max(25), slotOrigin.omit({ retries: true }).strict())
  .describe('For a service that has run in another system: where its slots ran, by number, or by node ID if it is global')

export const serviceInput = z.strictObject({
  name: z.string().optional().describe('Default: a generated name'),
  labels: labels.default({}),
  mode: oneOf(...SERVICE_MODES).default('replicated'),
  replicas: replicas.nullable().default(null).describe('Number of tasks, or the total completions of a job. null means 1, '
    + 'or `maxConcurrent`; must be null for a global service or job'),
  maxConcurrent,
  ...template.shape,
  orImage,
  networks: attachments.default([]),
  restart: restart.prefault({}),
  constraints: names.default([]).describe('Placement constraints, such as "node.hostname==node1"'),
  ports: z.array(publish).default([]),
  update: policy.prefault({}),
  rollback: backPolicy.prefault({}),
  ...settings.shape,
})
export type ServiceInput = z.output<typeof serviceInput>

/** What is absent stays as it is. */
export const serviceChange = z.strictObject({
  ...withoutDefaults(template).omit({ env: true, secrets: true, configs: true, mounts: true }).shape,
  ...withoutDefaults(settings).shape,
  image: image.describe('New image; the same name picks up the latest version from the registry'),
  replicas,
  maxConcurrent,
  restart: withoutDefaults(restart),
  update: withoutDefaults(policy),
  rollback: withoutDefaults(backPolicy),
  resources: resourcesChange,
  envAdd: env.unwrap(),
  envRemove: names.describe('Names of environment variables'),
  labelsAdd: labels,
  labelsRemove: names,
  constraintsAdd: names,
  constraintsRemove: names,
  networksAdd: attachments.describe('With an address, it may name an attached network to change the VIP'),
  networksRemove: z.array(which),
  portsAdd: z.array(publish),
  portsRemove: z.array(z.strictObject({ target: port, protocol, hostIp: hostIp.optional() })).max(PUBLISHED_PORTS_MAX)
    .describe('Matched by target port and, if specified, `hostIp`'),
  secretsAdd: secrets,
  secretsRemove: names.describe('Names or IDs'),
  configsAdd: configs,
  configsRemove: names.describe('Names or IDs'),
  mountsAdd: mounts.describe('Replaces any mount with the same target'),
  mountsRemove: names.describe('Mount targets'),
  ...editsOf(serviceOptions.omit({ capAdd: true, capDrop: true })),
  capAdd: linuxCapabilities('ALL', 'RESET')
    .describe('Adds capabilities, or restores dropped ones; "RESET": none added'),
  capDrop: linuxCapabilities('ALL', 'RESET')
    .describe('Drops capabilities, or removes added ones; "RESET": none dropped'),
  force: z.boolean().describe('Replace the tasks even if nothing changed'),
  retry: z.boolean().describe('Start the slots again that have failed and used up their restart attempts'),
}).partial()
export type ServiceChange = z.output<typeof serviceChange>

type WithoutDefaults<S> = { [K in keyof S]: S[K] extends z.ZodDefault<infer T> ? T : S[K] }

function withoutDefaults<S extends z.ZodRawShape>({ shape }: z.ZodObject<S>) {
  return z.strictObject(Object.fromEntries(Object.entries(shape).map(([key, field]) =>
    [key, field instanceof z.ZodDefault ? field.unwrap() : field])) as WithoutDefaults<S>).partial()
}

type Collection<S> = keyof S & { [K in keyof ServiceOptions]-?: ServiceOptions[K] & {} extends object ? K : never }[
  keyof ServiceOptions]
type Edits<S> = { [K in Collection<S> as `${K}Add`]: S[K] } & Record<`${Collection<S>}Remove`, typeof names>

/** FIELDAdd and FIELDRemove for each option that is a list or a mapping. */
function editsOf<S extends Record<string, z.ZodOptional>>({ shape }: z.ZodObject<S>): Edits<S> {
  return Object.fromEntries(Object.entries(shape)
    .filter(([, field]) => field.unwrap() instanceof z.ZodArray || field.unwrap() instanceof z.ZodRecord)
    .flatMap(([key, field]) => [[`${key}Add`, field], [`${key}Remove`, names]])) as Edits<S>
}
