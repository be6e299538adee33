// Requests that concern services. The daemon finds out what a name stands for, and whether a port is free.
import { z } from 'zod'
import { Prefix } from '../../base/ip.ts'
import { text } from '../../base/schemas.ts'
import { hasProcess } from '../../cluster/services/spec/task-template.ts'
import { pinnedShape, requestedOrigins, serviceChange, serviceInput } from '../../cluster/services/spec/requests.ts'
import { BATCH_SERVICES_MAX, TAIL_LINES_MAX } from '../limits.ts'
import { flag, logRange } from './schema.ts'

const version = z.int().min(1).optional().describe('Compare-and-set: 409 unless the service has this version')
const pinned = pinnedShape.optional()
  .describe('`pinned` from an earlier response for the same image: the registry is not asked again')

/** POST /v1/services */
export const serviceCreate = serviceInput.extend({ pinned, origins: requestedOrigins.optional() })
  .refine(hasProcess, 'a service requires a command or an image')
export type ServiceCreate = z.input<typeof serviceCreate>

/** POST /v1/services/:service/replace: what is absent is as in a new service. */
export const serviceReplace = serviceInput.omit({ name: true, orImage: true }).extend({ pinned, version })
  .refine(hasProcess, 'a service requires a command or an image')
export type ServiceReplace = z.input<typeof serviceReplace>

/** POST /v1/service-batches */
export const serviceBatch = z.strictObject({
  services: z.array(z.looseObject({ name: z.string() })).max(BATCH_SERVICES_MAX)
    .describe('Specifications as for POST /v1/services'),
})

/** Each service is planned against all others. */
export const CHECKED_SERVICES_MAX = 2048

/** POST /v1/services/check */
export const servicesCheck = z.strictObject({
  services: z.array(z.looseObject({ name: z.string() })).max(CHECKED_SERVICES_MAX)
    .describe('Specifications as for POST /v1/services, in deployment order; existing services would be replaced'),
  remove: z.array(text).default([]).describe('Names of services that would be removed first'),
  networks: z.array(z.strictObject({
    name: text, encrypted: z.boolean().optional(), subnet: text.optional(), gateway: text.optional(),
    subnet6: text.refine(cidr => Prefix.tryParse(cidr)?.address.family === 6, 'must be an IPv6 subnet').optional(),
  })).default([])
    .describe('Networks that would be created first, like `secrets` and `configs`'),
  secrets: z.array(text).default([]),
  configs: z.array(text).default([]),
  ignoreBusyPorts: z.boolean().optional().describe('Assume that programs of the nodes release their ports first'),
})
export type ServicesCheck = Omit<z.input<typeof servicesCheck>, 'services'> & {
  services: (ServiceCreate & { name: string })[]
}

/** POST /v1/services/:service/rollback */
export const serviceVersion = z.strictObject({ version })

/** DELETE /v1/services/:service */
export const serviceRemove = z.strictObject({
  version: z.string().regex(/^[1-9]\d{0,14}$/, 'must be a positive integer').transform(Number).optional()
    .describe(version.description!),
})

/** POST /v1/services/:service/update */
export const serviceUpdate = serviceChange.extend({ version })
export type ServiceUpdate = z.input<typeof serviceUpdate>

/** GET /v1/services/:service/logs */
export const serviceLogs = z.strictObject({
  follow: flag.default(false).describe('Stream output until the client disconnects'),
  tail: z.string().regex(/^\d{1,7}$/, 'must be a number of lines').transform(Number)
    .pipe(z.int().max(TAIL_LINES_MAX)).optional()
    .describe("Number of lines to return from the end of each task's log; default: all"),
  ...logRange,
})
