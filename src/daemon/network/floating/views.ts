// Floating addresses as the API shows them.
import { z } from 'zod'
import { time } from '../../common/view-parts.ts'

export const floatingAddressShape = z.strictObject({
  address: z.string(),
  node: z.strictObject({ id: z.string(), name: z.string() }).nullable()
    .describe('The node that holds it; null if this node has heard from none'),
  problems: z.array(z.string())
    .describe('Why that node cannot fully serve it. Each text follows the name of the node'),
  constraints: z.array(z.string()),
  services: z.array(z.string())
    .describe('The services that it follows besides those of `ports`. If there are none, it follows all services'),
  onPartition: z.enum(['cluster', 'continue'])
    .describe('cluster: its holder needs a majority if the cluster requires one; continue: it needs none'),
  ports: z.array(z.strictObject({ service: z.string(), protocol: z.enum(['tcp', 'udp']), published: z.int() }))
    .describe('The ports that are published on this address alone. It also serves those without a host address'),
  createdAt: time,
  updatedAt: time,
}).meta({ id: 'FloatingAddress' })
export interface FloatingAddressView extends z.output<typeof floatingAddressShape> {}

export const floatingAddressChangedShape = floatingAddressShape.extend({
  warnings: z.array(z.string()).describe('Why no node holds it, or why it cannot move'),
}).meta({ id: 'FloatingAddressChanged' })
export interface FloatingAddressChanged extends z.output<typeof floatingAddressChangedShape> {}
