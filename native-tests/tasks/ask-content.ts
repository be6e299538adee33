// `ask-content.ts NAME ADDRESS` requests a secret from a manager with this node's identity, as its daemon does for a
// task, and prints why the request is refused.
import { systemClock } from '../../src/base/clock.ts'
import { loadIdentity } from '../../src/cluster/identity/files.ts'
import { RpcClient } from '../../src/cluster/rpc/client.ts'
import { RpcError } from '../../src/cluster/rpc/error.ts'

const [name = '', host = ''] = process.argv.slice(2)
const identity = loadIdentity('/var/lib/tapmesh')!
const client = new RpcClient({
  identity, addressOf: () => undefined, isRemoved: () => false,
  managers: () => [{ id: '', address: { host, port: 7946 } }],
}, { clock: systemClock, version: '0.1.0' })
try {
  const { octets } = await client.anyManager(line => line.call('content', { kind: 'secret', name }))
  process.stdout.write(`given: ${octets.length}\n`)
} catch (error) {
  if (!(error instanceof RpcError)) throw error
  process.stdout.write(`${error.reason}\n`)
}
