// What the daemon shows of the way out of the cluster.
import { z } from 'zod'
import { count } from '../../common/view-parts.ts'

export const wayOutShape = z.strictObject({
  state: z.enum(['open', 'closed', 'off']),
  reason: z.string().nullable().describe('Why egress is closed'),
  subnet: z.string().nullable().describe('Egress subnet; null if none has been selected yet'),
  gateway: z.string().nullable(),
  device: z.string().describe('Host interface that holds the gateway address'),
  tasks: count,
  opened: z.array(z.string()).describe('Interfaces on which tapmesh enabled IP forwarding'),
  ipv6: z.strictObject({
    state: z.enum(['open', 'closed']),
    reason: z.string().nullable().describe('Why IPv6 egress is closed'),
    subnet: z.string(),
    gateway: z.string(),
    tasks: count,
    opened: z.array(z.string()).describe('Interfaces on which tapmesh enabled IPv6 forwarding, or "all"'),
  }).optional().describe('IPv6 egress; absent if no task of a dual-stack network has an egress interface'),
  notice: z.string().optional().describe('What tasks cannot reach because the host routes only one address family'),
}).meta({ id: 'WayOut' })
/** `state`: "closed" when packets are not let through, "off" by setting. */
export interface WayOutView extends z.output<typeof wayOutShape> {}
