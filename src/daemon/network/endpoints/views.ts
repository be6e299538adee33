// API shapes of a task's interfaces.
import { z } from 'zod'

export const endpointShape = z.strictObject({
  task: z.string().describe('Task name'),
  taskId: z.string(),
  network: z.string().describe('Network name'),
  interface: z.string().describe('Interface name inside the task, such as "eth0"'),
  address: z.string().describe('IPv4 address without the prefix length, such as "10.0.1.8"'),
  prefix: z.int(),
  address6: z.string().optional()
    .describe('IPv6 address in a dual-stack network, such as "fd00:1::8"; absent if it has none'),
  prefix6: z.int().optional(),
  ipv6Error: z.string().optional().describe('Why it has no IPv6 address although its network is dual-stack'),
  mac: z.string(),
  ipv6: z.string().describe('Link-local address; empty if the MTU is below 1280'),
  mtu: z.int(),
  promiscuous: z.boolean().describe('The task may use any source address and receives unknown-unicast frames'),
}).meta({ id: 'Endpoint' })
/** The interface of a task in a network. */
export interface EndpointView extends z.output<typeof endpointShape> {}

export const plugShape = z.strictObject({
  network: z.string(),
  interface: z.string(),
  address: z.string().describe('"172.18.0.3"'),
  prefix: z.int(),
  gateway: z.string(),
  address6: z.string().optional().describe('IPv6 address; absent if the task has no IPv6 egress'),
  prefix6: z.int().optional(),
  gateway6: z.string().optional(),
  mac: z.string(),
  mtu: z.int(),
  device: z.string().describe('Name of the host-side interface'),
}).meta({ id: 'Plug' })
/** The interface of a task in the gateway network of its node. */
export interface PlugView extends z.output<typeof plugShape> {}
