// API shape of the status of a node.
import { z } from 'zod'
import { count, counters, time } from '../../common/view-parts.ts'
import { wayOutShape } from '../../network/egress/views.ts'
import { obstacleShape } from '../firewall/views.ts'
import { networkShape, vtepShape } from '../../network/networks/views.ts'
import { endpointShape } from '../../network/endpoints/views.ts'
import { tunnelGsoShape } from '../../network/underlay/views.ts'
import { clusterShape, lastClusterShape } from '../../orchestrator/membership/views.ts'

export const statusShape = z.strictObject({
  node: z.string(),
  version: z.string(),
  pid: z.int(),
  startedAt: time,
  underlay: z.strictObject({
    device: z.string(),
    address: z.string(),
    address6: z.string().optional().describe('IPv6 address at which a dual-stack node receives VXLAN'),
    port: z.int(),
    mtu: z.int(),
    fault: z.string().nullable(),
    udpChecksum: z.boolean(),
    sourcePorts: z.array(z.int()),
    bulkSourcePorts: z.array(z.int()).optional(),
  }),
  plane: z.strictObject({
    generation: count.describe('Generation of the forwarding tables in use by the packet workers'),
    networks: count,
    ports: count,
    workers: count.describe('Packet workers'),
    multiQueuePorts: count.describe('Ports with a separate queue for each packet worker'),
    scheduling: z.strictObject({
      policy: z.enum(['realtime', 'short-slice', 'normal']),
      realtimePercent: count.describe('The setting `plane.realtimePercent`'),
      nice: z.int().describe('Nice value in effect while a worker is not real-time'),
      refusal: z.string().nullable().describe('Why real-time scheduling is configured but not in effect'),
    }).optional().describe('How the kernel schedules the packet workers'),
    learned: count,
    flows: count.describe('Flows to VIPs'),
    features: z.strictObject({
      tcpSegmentation: z.boolean(),
      udpSegmentation: z.boolean(),
      udpSegment: z.boolean(),
      udpGro: z.boolean(),
      multiQueue: z.boolean(),
      uringReads: z.boolean().optional(),
      uringWrites: z.boolean().optional(),
    }).describe('Features that the kernel supports and the configuration enables'),
    tunnelGso: tunnelGsoShape.optional().describe('Whether the kernel or the NIC segments bulk TCP for other nodes'),
  }),
  cluster: clusterShape.nullable().describe('null if this node is not part of a cluster'),
  lastCluster: lastClusterShape.nullable()
    .describe('The previous cluster, if it removed this node or has not learned that the node left'),
  networks: z.array(networkShape),
  endpoints: z.array(endpointShape),
  vteps: z.array(vtepShape),
  dns: z.strictObject({
    servers: count.describe('Tasks served by the embedded DNS server'),
    upstreams: z.array(z.string()).describe('Name servers of the host'),
  }),
  wayOut: wayOutShape.describe('Egress from tasks to destinations outside the cluster'),
  obstacles: z.array(obstacleShape)
    .describe('Host settings that prevent a feature from working'),
  faults: count.optional().describe('Number of injected faults; see GET /v1/faults'),
  unsaved: z.array(z.strictObject({ path: z.string(), error: z.string(), since: time }))
    .describe('State files that could not be written; retried every second'),
  metrics: z.strictObject({ listen: z.string(), fault: z.string().nullable() }).nullable().optional()
    .describe('TCP address of the metrics endpoint and any error listening on it; null if disabled'),
  counters: counters.describe('Counters by name; see docs/reference/counters.md'),
  drops: counters.describe('Dropped frames by reason; see docs/reference/drop-reasons.md'),
}).meta({ id: 'Status' })
/** `underlay.fault`: why it has no address, or lost the one that it had; null: all is well. */
export interface StatusView extends z.output<typeof statusShape> {}
