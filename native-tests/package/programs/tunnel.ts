// A host with a backend of a VIP and a client, with the default timers. It prints each event about a peer.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { checkpoint, openAndJoin, until } from './host.ts'

const HOSTS = 3
const SERVER = `http.createServer((_, response) => response.end(os.hostname() + '\\n')).listen(80, () => console.log())
  process.stdin.resume().on('end', () => process.exit())`

await using overlay = await openAndJoin()
await overlay.attach('client')
await overlay.attach('web')
const server = spawn('ip', ['netns', 'exec', 'web', process.execPath, '-e', SERVER], {
  stdio: ['pipe', 'pipe', 'inherit'],
})
await once(server.stdout, 'data')
await overlay.setVip('10.9.0.100', { backends: ['web'] })
await until(() => overlay.peers().filter(({ tunnel }) => tunnel === 'open').length === HOSTS - 1)
overlay.watch(event => {
  if (event.type === 'peer')
    console.log(`${event.peer.name} is ${event.peer.state}, its tunnel is ${event.peer.tunnel}`)
})
await checkpoint('ready')
server.kill()
