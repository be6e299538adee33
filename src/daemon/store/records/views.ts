// The views of encrypted networks.
import { z } from 'zod'
import { time } from '../../common/view-parts.ts'

export const sealingShape = z.strictObject({
  state: z.enum(['sealed', 'idle', 'no-key'])
    .describe('"idle": this node has no endpoint on the network; '
      + '"no-key": it has an endpoint but no key, and sends nothing to other nodes'),
  key: z.strictObject({ id: z.string(), madeAt: time, file: z.string() }).nullable()
    .describe('Newest key on this node, and the root-only file that holds it'),
  peers: z.array(z.strictObject({ node: z.string(), keyId: z.string(), keyMadeAt: time }))
    .describe('Nodes to which this node sends encrypted traffic, and the key used for each'),
  faults: z.array(z.strictObject({ node: z.string(), reason: z.string() }))
    .describe('Nodes that cannot join the network or lack the newest key, possibly including this node'),
}).meta({ id: 'Sealing' })
export interface SealingView extends z.output<typeof sealingShape> {}

export const peerSealingShape = z.strictObject({
  network: z.string(),
  keyMadeAt: time.nullable().describe(
    'Creation time of the key that encrypts traffic to the peer; null if nothing is sent to it'),
  fault: z.string().nullable(),
})
export type PeerSealingView = z.output<typeof peerSealingShape>
