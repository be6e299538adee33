// A client on the LAN uses floating addresses while their holder fails in each possible manner. Its capture shows which
// node replies. The lab and the Vagrant machines both run this.
import { setTimeout as pause } from 'node:timers/promises'
import { exec } from '../../src/base/exec.ts'
import { leaseMs, lifetimeSeconds } from '../../src/cluster/floating/timings.ts'
import type { FloatingAddressView } from '../../src/daemon/network/floating/views.ts'
import type { NodeView } from '../../src/daemon/orchestrator/membership/views.ts'
import type { ServiceView } from '../../src/daemon/orchestrator/services/views.ts'
import type { Hosts } from '../harness/examples.ts'
import { Running } from '../harness/running.ts'
import { tsharkFields } from '../harness/tcpdump.ts'
import { until } from '../harness/wait.ts'
import { ECHO_SERVER, FEED_SERVER, lanClient, type Outcome, outcomesIn } from './lan-client.ts'

type Action = (node: string) => Promise<unknown>

export type Site = Pick<Hosts, 'words'> & Readonly<{
  addresses: readonly string[]
  /** Of the client. */
  device: string
  /** `timers.failureDetectionMultiplier` */
  multiplier: number
  /** Between two connections. */
  gapMs: number
  patienceMs: number
  /** A killed daemon stays dead until `start`. */
  daemon: Readonly<Record<'kill' | 'start' | 'stop' | 'restart', Action>>
  setCable(node: string, isPlugged: boolean): Promise<unknown>
  setPower?(node: string, isOn: boolean): Promise<unknown>
  /** A watchdog would replace a frozen daemon, and the test needs that daemon to continue after its lease has ended. */
  setWatchdog?(node: string, isOn: boolean): Promise<unknown>
}>

export type Fault = Readonly<{
  name: string
  /** `move`: after an outage. `handover`: no connection may fail. `stay`: nor may the address move. */
  outcome: 'handover' | 'move' | 'stay'
  begin: Action
  end: Action
}>

/** Each entry has what was seen, and what should have been. */
export type Verdicts = Record<string, readonly [actual: unknown, expected: unknown]>

/** node1 runs the server, and does not fail. */
const HOLDERS = ['node2', 'node3']
const SOCKET = '/run/tapmesh/tapmesh.sock'
const PORT = 7000
const CUT = `table inet cut {
  chain input { type filter hook input priority -500; ip saddr 192.168.56.11-192.168.56.13 drop; }
  chain output { type filter hook output priority -500; ip daddr 192.168.56.11-192.168.56.13 drop; }
}`

export class Failover {
  readonly #site: Site
  readonly #leaseMs: number
  /** By MAC. */
  readonly #nodes = new Map<string, string>()

  constructor(site: Site) {
    this.#site = site
    this.#leaseMs = leaseMs(lifetimeSeconds(site.multiplier))
  }

  get faults(): Fault[] {
    const { daemon, setCable, setPower, setWatchdog } = this.#site
    const signal = (node: string, name: string) =>
      this.#on(node, 'sh', '-c', `kill -${name} $(cat /run/tapmesh/tapmesh.pid)`)
    const freeze: Action = async node => {
      await setWatchdog?.(node, false)
      await signal(node, 'STOP')
    }
    const thaw: Action = async node => {
      await signal(node, 'CONT')
      await this.#on(node, 'tapmesh', 'status') // by then, it has notified the watchdog
      await setWatchdog?.(node, true)
    }
    const set = (availability: string): Action => node =>
      this.#tapmesh('node', 'update', '--availability', availability, node)
    return [
      { name: 'drained', outcome: 'handover', begin: set('drain'), end: set('active') },
      { name: 'restarted', outcome: 'stay', begin: daemon.restart, end: async () => {} },
      { name: 'stopped', outcome: 'handover', begin: daemon.stop, end: daemon.start },
      { name: 'killed', outcome: 'move', begin: daemon.kill, end: daemon.start },
      { name: 'frozen', outcome: 'move', begin: freeze, end: thaw },
      { name: 'cut off', outcome: 'move', begin: node => this.#on(node, 'nft', CUT),
        end: node => this.#on(node, 'nft', 'delete table inet cut') },
      { name: 'unplugged', outcome: 'move', begin: node => setCable(node, false), end: node => setCable(node, true) },
      ...setPower === undefined ? []
        : [{ name: 'powered off', outcome: 'move' as const, begin: (node: string) => setPower(node, false),
          end: (node: string) => setPower(node, true) }],
    ]
  }

  /** All addresses start on one node. */
  async setUp(): Promise<void> {
    const { addresses } = this.#site
    for (const node of HOLDERS)
      this.#nodes.set(JSON.parse(await this.#on(node, 'ip', '-json', 'link', 'show', 'dev', 'eth1'))[0].address, node)
    const create = (name: string, server: readonly string[], ...options: string[]) =>
      this.#tapmesh('service', 'create', '-d', '--name', name, '--constraint', 'node.hostname==node1', ...options, '--',
        ...server, '7')
    const movable = (
      port: number,
    ): string[] => ['--lb-scheduler', 'maglev', '-p', `published=${port},target=7,source=preserve,family=ipv4`]
    await create('short', ECHO_SERVER, '-p', `${PORT}:7`)
    await create('lasting', ECHO_SERVER, ...movable(PORT + 1))
    await create('feed', FEED_SERVER, ...movable(PORT + 2))
    for (const address of addresses) {
      await this.#tapmesh('address', 'create', '--constraint', 'node.hostname!=node1', '--constraint',
        'node.hostname!=node3', address)
      await this.#until(`node2 holds ${address}`, async () => await this.#holderOf(address) === 'node2')
      await this.#tapmesh('address', 'update', '--constraint-rm', 'node.hostname!=node3', address)
    }
    await this.#untilReady()
  }

  async tearDown(): Promise<void> {
    await this.#tapmesh('address', 'rm', ...this.#site.addresses)
    await this.#tapmesh('service', 'rm', 'short', 'lasting', 'feed')
  }

  async run({ begin, end, outcome }: Fault): Promise<Verdicts> {
    const { addresses, device, gapMs, patienceMs, words } = this.#site
    const holder = await this.#holderOf(addresses[0]!)
    const next = outcome === 'stay' ? holder : HOLDERS.find(node => node !== holder)!
    const filter = addresses.map(one => one.includes(':') ? `ip6 src ${one}` : `src host ${one}`).join(' or ')
    const capture = new Running(words('client', ['tcpdump', '-i', device, '-nU', '--immediate-mode', '-s', '128', '-B',
      '16384', '-Z', 'root', '-w', '-', filter]))
    await this.#until('tcpdump listens', () => capture.stderr.includes('listening on'))
    const client = new Running(words('client', lanClient(device, gapMs, patienceMs, PORT, ...addresses)))
    // Only IPv4 clients keep their address at these tasks, which a connection needs to survive a move.
    const ipv4 = addresses.filter(address => !address.includes(':'))
    const outcomes = (word: Outcome['word']): Outcome[] => outcomesIn(client.stdout).filter(one => one.word === word)
    const untilServed = (sinceMs = Date.now()) =>
      this.#until('new and open connections work',
        () =>
          addresses.every(address => outcomes('ok').some(one => one.address === address && one.beganMs > sinceMs))
          && ipv4.every(address =>
            [...outcomes('alive').filter(one => one.beganMs > sinceMs), ...outcomes('broken')]
              .some(one => one.address === address)
          ))
    const untilFed = (sinceMs = Date.now()) =>
      this.#until('a client that only receives gets data',
        () =>
          ipv4.every(address =>
            [...outcomes('fed').filter(one => one.beganMs > sinceMs), ...outcomes('broken')]
              .some(one => one.address === address)
          ))
    try {
      await untilServed()
      await untilFed()
      await begin(holder)
      for (const address of addresses) {
        await this.#until(`${next} holds ${address}`, async () => await this.#holderOf(address) === next)
      }
      await untilServed()
      await end(holder)
      await this.#untilReady()
      await untilServed()
      await untilFed()
    } finally {
      await Promise.all([client.stop(), capture.stop()])
    }
    const captured = await tsharkFields(Buffer.concat(capture.octets), ['tcp.srcport', 'eth.src', 'eth.dst',
      'arp.src.proto_ipv4', 'ip.src', 'ipv6.src'])
    // The data of an open connection passes through the previous holder until the new one has taken it over.
    const frames = captured.filter(([port]) => ![PORT + 1, PORT + 2].includes(Number(port))).map(fields =>
      fields.slice(1)
    )
    const senders = (address: string, isWanted = (_to: string): boolean => true): string[] =>
      frames.filter(([, to, ...sources]) => sources.includes(address) && isWanted(to!))
        .map(([mac]) => this.#nodes.get(mac!) ?? mac!).filter((node, n, all) => node !== all[n - 1])
    const isGroup = (mac: string): boolean => ['ff:ff:ff:ff:ff:ff', '33:33:00:00:00:01'].includes(mac)
    return {
      'the nodes that answer, in order': [addresses.map(one => senders(one)),
        addresses.map(() => [...new Set([holder, next])])],
      ...outcome !== 'stay'
        && {
          'the last to announce it': [addresses.map(one => senders(one, isGroup).at(-1)), addresses.map(() => next)],
        },
      'broken connections with maglev and source=preserve': [
        outcomes('broken').filter(one => ipv4.includes(one.address)), [],
      ],
      ...outcome !== 'move' && { 'failed connections': [outcomes('failed'), []] },
    }
  }

  /** A node that has just started takes no address for the time of a lease. Meanwhile an address could also move back. */
  async #untilReady(): Promise<void> {
    for (const node of ['node1', ...HOLDERS]) {
      await this.#until(`${node} sees all nodes, and all tasks`, async () => {
        const nodes = await this.#api<NodeView[]>(node, 'nodes').catch(() => [])
        const services = await this.#api<ServiceView[]>(node, 'services').catch(() => [])
        return nodes.filter(({ status }) => status === 'Ready').length === 3
          && services.filter(({ running }) => running === 1).length === 3
      })
    }
    await pause(1.5 * this.#leaseMs)
  }

  /** As node1 knows it; empty if there is none. */
  async #holderOf(address: string): Promise<string> {
    return (await this.#api<FloatingAddressView>('node1', `floating-addresses/${address}`)).node?.name ?? ''
  }

  /** For polling, where the CLI would take the CPU from the daemons. */
  async #api<T>(node: string, path: string): Promise<T> {
    return JSON.parse(await this.#on(node, 'curl', '-sSf', '--unix-socket', SOCKET, `http://tapmesh/v1/${path}`))
  }

  #until(what: string, look: () => boolean | Promise<boolean>): Promise<unknown> {
    return until(what, look, this.#site.patienceMs)
  }

  #tapmesh(...words: string[]): Promise<string> {
    return this.#on('node1', 'tapmesh', ...words)
  }

  async #on(node: string, ...command: string[]): Promise<string> {
    const { code, stderr, stdout } = await exec(this.#site.words(node, command), this.#site.patienceMs)
    if (code !== 0) throw new Error(`${node}: ${command.join(' ')}: exit ${code}: ${stderr}`)
    return stdout
  }
}
