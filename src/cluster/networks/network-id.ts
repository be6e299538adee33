// The ID of a cluster network, which follows from its name.
import { createHash } from 'node:crypto'

export function networkIdOf(networkName: string): string {
  const digest = createHash('sha256').update(`network ${networkName}`).digest('hex')
  return BigInt(`0x${digest}`).toString(36).padStart(50, '0').slice(-25)
}
