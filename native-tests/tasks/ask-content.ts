// Asks a manager for a secret in the name of the node on which this runs, as its daemon does for a task,
// and prints why it gets none: ask-content.ts NAME ADDRESS.
import { systemClock } from '../../src/base/clock.ts'
import { fetchContent } from '../../src/cluster/identity/content-client.ts'
import { loadIdentity } from '../../src/cluster/identity/files.ts'
import { JoinError } from '../../src/cluster/identity/join-error.ts'

const [name = '', host = ''] = process.argv.slice(2)
const identity = loadIdentity('/var/lib/tapmesh')!
try {
  const content = await fetchContent({ identity, managers: [{ host, port: 7946 }], version: '0.1.0',
    clock: systemClock, isRemoved: () => false }, 'secret', name)
  process.stdout.write(`given: ${content.length}\n`)
} catch (error) {
  if (!(error instanceof JoinError)) throw error
  process.stdout.write(`${error.reason}\n`)
}
