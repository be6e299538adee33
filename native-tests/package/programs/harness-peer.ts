// The host that harness.ts pings. Its event loop runs, and it records the states in which it sees the harness.
import { checkpoint, openAndJoin } from './host.ts'

await using overlay = await openAndJoin()
const states = new Set<string>()
overlay.watch(event => event.type === 'peer' && states.add(event.peer.state))
await overlay.attach('target')
await checkpoint('attached')
await checkpoint('states', [...states])
