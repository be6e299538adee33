// Attaches 100 namespaces at once without addresses, while two other hosts do the same. Then each namespace contacts
// all 300 addresses. The subnet has only 510, so the hosts' choices collide.
import { execFileSync } from 'node:child_process'
import { checkpoint, openAndJoin, SLOW_DETECTION, until } from './host.ts'

const HOSTS = 3
const NAMESPACES = 100

const ip = (words: readonly string[], input = ''): string => execFileSync('ip', words, { encoding: 'utf8', input })
const macOf = (address: string): string =>
  `02:42:${address.split('.').map(byte => Number(byte).toString(16).padStart(2, '0')).join(':')}`

await using overlay = await openAndJoin(SLOW_DETECTION)
await until(() => overlay.peers().length === HOSTS - 1)
await checkpoint('joined')
const own = await Promise.all(Array.from({ length: NAMESPACES }, (_, index) => overlay.attach(`n${index}`)))
await checkpoint('attached', own)
await until(() => overlay.endpoints().length >= HOSTS * NAMESPACES)
const all = overlay.endpoints()
await checkpoint('endpoints', all)

// The kernel learns at most 1,024 neighbors for all namespaces together, and 300 namespaces need 89,700. So each uses ARP
// for one remote endpoint, and then gets permanent entries, which do not count.
const remote = all.filter(({ host }) => host !== own[0]?.host)
for (const [index, { namespace }] of own.entries()) {
  ip(['netns', 'exec', namespace, 'ping', '-c1', '-w60', remote[2 * index]?.address ?? ''])
  ip(['-n', namespace, 'neighbor', 'flush', 'all'])
}
await checkpoint('resolved')
const neighbors = all.map(({ address }) => `neighbor replace ${address} lladdr ${macOf(address)} dev eth0\n`).join('')
for (const { namespace } of own) ip(['-n', namespace, '-batch', '-'], neighbors)
await checkpoint('prepared')

const knock = [process.execPath, `${import.meta.dirname}/crowd-knock.ts`, ...all.map(({ address }) => address)]
await checkpoint('reached', own.map(({ namespace }) => JSON.parse(ip(['netns', 'exec', namespace, ...knock]))))
