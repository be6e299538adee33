// What the programs of this directory share. Each is a user's program: it imports only the library and Node.js, and
// runs on a lab host as `node PROGRAM KEY_FILE ADDRESS`.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { openOverlay, type Overlay, type OverlayOptions } from 'tapmesh/overlay'

/** Detects a hang. */
export const PATIENTLY = { timeoutMs: 120_000 }
/** For programs that do not test failure detection: a host that other tests starve of CPU stays alive. */
export const SLOW_DETECTION = { failureDetectionMultiplier: 20 }

export async function openAndJoin(options: Partial<OverlayOptions> = {}): Promise<Overlay> {
  const [keyFile = '', address = ''] = process.argv.slice(2)
  const overlay = await openOverlay({ address, subnet: '10.9.0.0/23', key: readFileSync(keyFile), ...options })
  if (address !== '192.168.56.11') await overlay.join(['192.168.56.11'], PATIENTLY)
  return overlay
}

/** Reports a result to the test, and waits until the test lets the program continue. */
export async function checkpoint(name: string, result: unknown = null): Promise<void> {
  console.log(`checkpoint ${name} ${JSON.stringify(result)}`)
  await once(process.stdin.resume(), 'data')
  process.stdin.pause()
}

export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise(resolve => setTimeout(resolve, 20))
}
