// An overlay network with a load-balanced virtual IP, without a daemon. Run it as root on each host:
//
//   head -c 32 /dev/urandom >overlay.key                               # once; copy it to every host
//   node vip.ts overlay.key 192.168.56.11 192.168.56.11 192.168.56.12  # the host's own address, then the seeds,
//   node vip.ts overlay.key 192.168.56.12 192.168.56.11 192.168.56.12  # which are the same on all hosts
//   ip netns exec client curl -s 10.9.0.100                            # each request reaches the next host
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { openOverlay } from 'tapmesh/overlay'

const [keyFile, address, ...seeds] = process.argv.slice(2)
if (keyFile === undefined || address === undefined) {
  console.error('usage: node vip.ts KEY_FILE HOST_ADDRESS [SEED_ADDRESS...]')
  process.exit(2)
}

// Gossip on port 7946 spreads the hosts and their endpoints. VXLAN on port 4789 carries the frames.
const overlay = await openOverlay({ address, subnet: '10.9.0.0/16', key: readFileSync(keyFile) })
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void overlay.close().then(() => process.exit()))
overlay.watch(event => {
  if (event.type === 'peer') console.log(`peer ${event.peer.name} is ${event.peer.state}, tunnel ${event.peer.tunnel}`)
  else if (event.type === 'vip') console.log(`VIP ${event.vip.address} -> ${event.vip.backends.join(' ')}`)
  else if (event.type !== 'endpoint') console.error(event)
})
await overlay.join(seeds, { timeoutMs: 300_000 }) // waits for another seed, which may start later

// Two network namespaces, each with a TAP as its eth0. Their addresses end like the host's.
const n = address.split('.')[3]
await overlay.attach('web', { address: `10.9.1.${n}` })
await overlay.attach('client', { address: `10.9.2.${n}` })

// A web server in "web" responds with the hostname. It exits with this process, which closes its stdin.
const server = `
  http.createServer((_, response) => response.end(os.hostname() + '\\n')).listen(80, () => console.log())
  process.stdin.resume().on('end', () => process.exit())`
const web = spawn('ip', ['netns', 'exec', 'web', process.execPath, '-e', server], {
  stdio: ['pipe', 'pipe', 'inherit'],
})
await new Promise(listening => web.stdout.once('data', listening))

// Each host adds its own backend, and balances its own clients over all backends, round robin.
await overlay.setVip('10.9.0.100', { backends: ['web'] })
console.log(`ready: web is 10.9.1.${n}, client is 10.9.2.${n}`)
