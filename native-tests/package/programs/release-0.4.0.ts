// A program for release 0.4.0 that uses everything which that release exports, on two hosts. Never adapt it to a later API.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AttachOptions, type Endpoint, type Overlay, type OverlayEvent, type Peer, TapmeshError, type Vip,
  type VipOptions } from 'tapmesh/overlay'
import { checkpoint, openAndJoin, SLOW_DETECTION, until } from './host.ts'

const VIP = '10.9.0.100'
const SERVER = `http.createServer((_, response) => response.end(os.hostname() + '\\n')).listen(80, () => console.log())
  process.stdin.resume().on('end', () => process.exit())`
const isFirst = process.argv[3] === '192.168.56.11'
const [own, other] = isFirst ? [1, 2] : [2, 1]

const ip = (...words: string[]): string => execFileSync('ip', words, { encoding: 'utf8' })
const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(() => 'none', (error: unknown) => error instanceof TapmeshError ? error.code : String(error))

const logLevels = new Set<string>()
const overlay: Overlay = await openAndJoin({ ...SLOW_DETECTION, name: `host${own}`, vni: 77, vxlanPort: 4790,
  gossipPort: 7947, mtu: 1400, onLog: ({ level }) => logLevels.add(level) })
const events: OverlayEvent[] = []
const unwatch: () => void = overlay.watch(event => events.push(event))
await until(() => overlay.peers().length === 1)
await checkpoint('joined')

await overlay.attach('web', { address: `10.9.1.${own}` })
ip('netns', 'add', 'client')
const existing: AttachOptions = { address: `10.9.1.1${own}`, existing: true, interface: 'overlay0' }
await overlay.attach('client', existing)
const server = spawn('ip', ['netns', 'exec', 'web', process.execPath, '-e', SERVER], {
  stdio: ['pipe', 'pipe', 'inherit'],
})
await once(server.stdout, 'data')
const vip: VipOptions = { backends: ['web'], scheduler: 'rr' }
await overlay.setVip(VIP, vip)
await until(() => overlay.endpoints().length === 4 && overlay.vips()[0]?.backends.length === 2)
await checkpoint('tables', {
  peers: overlay.peers().map(({ address, name }: Peer) => `${name} ${address}`),
  endpoints: overlay.endpoints().map((one: Endpoint) => `${one.address} ${one.host} ${one.namespace} ${one.state}`)
    .sort(),
  vips: overlay.vips().map(({ address, backends, scheduler }: Vip) => `${address} ${scheduler} ${backends.toSorted()}`),
})

const responders = new Set<string>()
const request = (): string => ip('netns', 'exec', 'client', 'curl', '-sS', '-m', '30', VIP).trim()
await until(() => responders.add(request()).size === 2)
const { counters, drops } = overlay.counters()
await checkpoint('traffic', { responders: [...responders].sort(), counters, drops })
await checkpoint('errors', [
  await codeOf(overlay.attach('taken', { address: `10.9.1.${other}` })),
  await codeOf(overlay.attach('outside', { address: '10.8.0.1' })),
  await codeOf(overlay.detach('missing')),
])

await overlay.removeVip(VIP)
await until(() => overlay.vips().length === 0)
await overlay.detach('client')
await until(() => overlay.endpoints().length === 2)
const changes = (): Set<string> =>
  new Set(events.flatMap(event => 'action' in event && event.type !== 'peer' ? `${event.type} ${event.action}` : []))
await until(() => changes().has('endpoint remove') && changes().has('vip remove'))
await checkpoint('removed', {
  problems: events.filter(({ type }) => type === 'error' || type === 'conflict'),
  hasLoggedError: logLevels.has('error'),
})

// The first host sees the second one leave.
if (isFirst) await until(() => overlay.peers()[0]?.state === 'left' && overlay.endpoints().length === 1)
unwatch()
server.kill()
await overlay.close()
await checkpoint('closed', { code: await codeOf(overlay.detach('web')),
  namespaces: ip('netns', 'list').match(/^\w+/gm) })
ip('netns', 'delete', 'client')
