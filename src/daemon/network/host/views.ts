// What `tapmesh host plan` shows.
import { z } from 'zod'

const hostObjectShape = z.strictObject({
  feature: z.string().describe('What needs it, such as "egress" or "published ports"'),
  family: z.union([z.literal(4), z.literal(6)]).nullable().describe('IP version; null if it serves both'),
  kind: z.enum(['table', 'device', 'sysctl', 'address', 'route', 'rule', 'tc filter'])
    .describe('`table` is an nftables table, and `rule` a routing rule'),
  name: z.string().describe('As nft, ip or sysctl prints it'),
  why: z.string(),
  state: z.enum(['ok', 'differs', 'obsolete'])
    .describe('`differs`: it is missing or was changed. `obsolete`: it exists, and is to be removed'),
  error: z.string().nullable().describe('Why the last attempt to change it failed'),
}).meta({ id: 'HostObject' })
export interface HostObjectView extends z.output<typeof hostObjectShape> {}

export const hostPlanShape = z.strictObject({
  objects: z.array(hostObjectShape).describe('In the order in which they are applied'),
  waiting: z.array(z.string()).describe('Features that have no plan yet, because the daemon is starting'),
}).meta({ id: 'HostPlan' })
export interface HostPlanView extends z.output<typeof hostPlanShape> {}
