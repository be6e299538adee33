// API shape of the state of tunnel GSO.
import { z } from 'zod'

export const tunnelGsoShape = z.strictObject({
  setting: z.enum(['auto', 'on', 'off']),
  unavailable: z.string().nullable().describe('Why no peer can use it; null if it is available'),
  peers: z.array(z.strictObject({ address: z.string(), inUse: z.boolean(), reason: z.string() }))
    .describe('The last result for each VTEP that was sent bulk TCP'),
})
export type TunnelGsoView = z.output<typeof tunnelGsoShape>
