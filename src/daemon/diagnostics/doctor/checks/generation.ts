// Packet workers that still use outdated forwarding tables.
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'generation'
const STALE_MS = 5000

export const generation: Check = {
  ...described(NAME),
  run: async parts => {
    const staleMs = parts.history.staleMs()
    return findingsOf(NAME, parts, staleMs < STALE_MS ? [] : [{
      text: `a packet worker has been using outdated forwarding tables for ${Math.round(staleMs / 1000)} s`,
      mend: 'tapmesh report   # attach the file to a bug report\nsystemctl restart tapmesh',
    }])
  },
}
