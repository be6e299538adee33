// What the daemon shows of settings of its host that stand in its way.
import { z } from 'zod'

export const obstacleShape = z.strictObject({
  hinders: z.enum(['way out', 'published ports', 'tunnels', 'cluster', 'host access', 'pods']),
  ipv6: z.literal(true).optional().describe('Present if the setting affects only IPv6'),
  reason: z.string().describe('The host setting and its effect'),
  help: z.array(z.string()).describe('Commands that fix the problem, to be run as root'),
}).meta({ id: 'Obstacle' })
/** `hinders`: what of tapmesh does not work, or not for everybody. */
export interface ObstacleView extends z.output<typeof obstacleShape> {}
