// What the daemon shows of a routed task.
import { z } from 'zod'

export const routedShape = z.strictObject({
  gateway: z.string().describe("Next hop of the task's routes"),
  gateway6: z.string().optional().describe('The same for IPv6, in a dual-stack network'),
  device: z.string().describe('Host end of the veth pair'),
  mac: z.string().describe('MAC address of the host end'),
  tap: z.string().describe("The task's TAP device, on the host"),
}).meta({ id: 'Routed' })
export interface RoutedView extends z.output<typeof routedShape> {}
