// A program that uses the library, for driver.ts. Each line of stdin is an expression, and each line of stdout
// is its result. After an empty line the program reads no more, and exits unless the library keeps it running.
import { createInterface } from 'node:readline'
import { openOverlay, type Overlay, type OverlayEvent, type OverlayOptions } from 'tapmesh/overlay'
import { injectFault } from './thread-faults.ts'

const scope = {
  overlay: undefined as Overlay | undefined,
  events: [] as OverlayEvent[],
  injectFault,
  async open(options: Partial<OverlayOptions> = {}): Promise<void> {
    scope.overlay = await openOverlay({ address: process.argv[2]!, subnet: '10.9.0.0/24', key: Buffer.alloc(32, 1),
      failureDetectionMultiplier: 20, ...options })
    scope.overlay.watch(event => scope.events.push(event))
  },
}

const withErrors = (_: string, value: unknown): unknown =>
  value instanceof Error ? { ...value, message: value.message } : value

for await (const line of createInterface({ input: process.stdin })) {
  if (line === '') break
  const evaluate = async (): Promise<unknown> =>
    new Function(...Object.keys(scope), `return ${line}`)(...Object.values(scope))
  console.log(JSON.stringify(await evaluate().then(value => ({ value }), error => ({ error })), withErrors))
}
process.stdin.destroy()
