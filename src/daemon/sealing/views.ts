// What the daemon shows of sealed networks.
import { z } from 'zod'
import { time } from '../view-parts.ts'

export const sealingShape = z.strictObject({
  state: z.enum(['sealed', 'idle', 'no-key'])
    .describe('"idle": this node has no endpoint in it; "no-key": it has, and sends nothing to other nodes'),
  key: z.strictObject({ id: z.string(), madeAt: time, file: z.string() }).nullable()
    .describe('The newest that this node has, and where root finds it'),
  peers: z.array(z.strictObject({ node: z.string(), keyId: z.string(), keyMadeAt: time }))
    .describe('Nodes for which this one seals, and by which key'),
  faults: z.array(z.strictObject({ node: z.string(), reason: z.string() }))
    .describe('Who cannot take part, or does not get the newest key; this node perhaps among them'),
}).meta({ id: 'Sealing' })
export interface SealingView extends z.output<typeof sealingShape> {}

export const peerSealingShape = z.strictObject({
  network: z.string(),
  keyMadeAt: time.nullable().describe('Of the key that seals for it; null: nothing is sent to it'),
  fault: z.string().nullable(),
})
export type PeerSealingView = z.output<typeof peerSealingShape>
