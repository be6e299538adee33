// The views of host settings that block tapmesh.
import { z } from 'zod'

export const obstacleShape = z.strictObject({
  hinders: z.enum(['way out', 'published ports', 'tunnels', 'cluster', 'host access', 'pods']),
  ipv6: z.literal(true).optional().describe('Present if the setting affects only IPv6'),
  reason: z.string().describe('The host setting and its effect'),
  help: z.array(z.string()).describe('Commands that fix the problem, to be run as root'),
}).meta({ id: 'Obstacle' })
/** `hinders` names the feature that does not work, or works only in part. */
export interface ObstacleView extends z.output<typeof obstacleShape> {}
