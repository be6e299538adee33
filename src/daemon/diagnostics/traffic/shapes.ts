// The schemas of a node's traffic. The API returns it, and managers read it from other nodes, which may run a later
// release with more fields.
import { z } from 'zod'

const count = z.int().min(0)
const sums = { inFrames: count, inOctets: count, outFrames: count, outOctets: count }

export const linkShape = z.object({
  network: z.string().describe('Network name'),
  peer: z.string().describe('Node name, or the address of a static VTEP'),
  ...sums,
}).meta({ id: 'Link', description: 'Task frames exchanged with a peer, excluding encapsulation overhead' })

export const taskTrafficShape = z.object({
  task: z.string().describe('Task name'),
  service: z.string().nullable().describe('Service name; null for a standalone task'),
  network: z.string(),
  ...sums,
}).meta({ id: 'TaskTraffic', description: 'Traffic on the task\'s interface; a GSO packet counts as one frame' })

export const nodeTrafficShape = z.object({
  node: z.string(),
  monotonicMs: z.number().describe('Time of the reading on the node\'s monotonic clock. Compute rates from '
    + 'the difference between two readings; a counter that decreased was reset'),
  generation: count.describe('Generation of the forwarding tables in use'),
  links: z.array(linkShape).describe('Links that have carried traffic'),
  tasks: z.array(taskTrafficShape).describe('Tasks that have sent or received traffic'),
  drops: z.record(z.string(), z.number()).describe('Dropped frames by reason, omitting reasons with no drops'),
}).meta({ id: 'NodeTraffic' })
