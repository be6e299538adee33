// A fake kernel that remembers namespaces, links, addresses, routes and rules, for tests of what a change leaves behind.
// Import it before importCopy(). A namespace is an empty file, so that it has an inode and can be opened.
import { fstatSync, openSync, statSync, writeFileSync } from 'node:fs'
import { NotFoundError } from '../../base/errors.ts'
import type { Tap } from '../../kernel/device/tap-device.ts'
import type { Route, RouteSpec } from '../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../kernel/netlink/rtnetlink.ts'
import type { Rule, RuleSpec } from '../../kernel/netlink/rule.ts'
import './kernel.test-kit.ts'
import { extendReplacements, replacements } from './loader.test-kit.ts'
import { makeNetlink } from './netlink.test-kit.ts'

type Settings = { name: string; mac: string | null; mtu: number }
type FakeLink = Settings & {
  index: number
  kind: string | null
  up: boolean
  running: boolean
  addresses: Set<string>
  routes: Map<string, RouteSpec>
  sendDropped: number
  peer?: readonly [FakeNetns, string]
}
export type FakeNetns = Readonly<{ path: string; links: Map<string, FakeLink>; rules: Set<string> }>

class FakeNetwork {
  readonly host: FakeNetns
  readonly names = new Map<string, FakeNetns>()
  /** The namespace of each open TAP, by its descriptor. */
  readonly openTaps = new Map<number, FakeNetns>()
  /** Called before each change that can fail; it may throw. */
  onChange: (what: string) => void = () => {}
  current: FakeNetns
  readonly #directory: string
  readonly #byInode = new Map<number, FakeNetns>()
  #lastIndex = 0

  constructor(directory: string) {
    this.#directory = directory
    this.current = this.host = this.addNetns()
  }

  addNetns(): FakeNetns {
    const netns = { path: `${this.#directory}/netns${this.#byInode.size}`, links: new Map(), rules: new Set<string>() }
    writeFileSync(netns.path, '')
    this.#byInode.set(statSync(netns.path).ino, netns)
    this.addLink(netns, { name: 'lo', mac: null, mtu: 65_536 }, null)
    return netns
  }

  /** @param which a name or a descriptor */
  find(which: string | number): FakeNetns {
    const netns = typeof which === 'string' ? this.names.get(which) : this.#byInode.get(fstatSync(which).ino)
    if (netns === undefined) throw new NotFoundError(`network namespace ${which} not found`)
    return netns
  }

  at(path: string): FakeNetns | undefined {
    if (path.startsWith('/run/netns/')) return this.names.get(path.slice('/run/netns/'.length))
    if (path.endsWith('/ns/net')) return this.host
    return this.#byInode.get(statSync(path, { throwIfNoEntry: false })?.ino ?? -1)
  }

  addLink(netns: FakeNetns, settings: Settings, kind: string | null): FakeLink {
    const link = { ...settings, kind, index: ++this.#lastIndex, up: false, running: false, addresses: new Set<string>(),
      routes: new Map(), sendDropped: 0 }
    netns.links.set(settings.name, link)
    return link
  }

  deleteLink(netns: FakeNetns, name: string): void {
    const peer = netns.links.get(name)?.peer
    netns.links.delete(name)
    peer?.[0].links.delete(peer[1])
  }

  /** A link that goes down loses its routes. */
  setLink(netns: FakeNetns, name: string, change: Partial<FakeLink>): void {
    const link = netns.links.get(name)
    if (link === undefined) throw new NotFoundError(`interface ${name} not found`)
    Object.assign(link, change)
    link.running = link.up
    if (!link.up) link.routes.clear()
  }

  /** One line for each object of the host, of the named namespaces and of `others`. */
  describe(others: Record<string, FakeNetns> = {}): string[] {
    return Object.entries({ host: this.host, ...Object.fromEntries(this.names), ...others }).flatMap(([name, netns]) =>
      [...netns.rules, ...[...netns.links.values()].flatMap(describeLink)].map(line => `${name}: ${line}`)
    ).sort()
  }
}

let kernel: FakeNetwork
/** Negative, so that none is a real descriptor. */
let lastTap = -1
const { open: openRtnetlink, placeOf } = makeNetlink(() => ({ netns: kernel.current }))
const netnsOf = (rt: Rtnetlink): FakeNetns => placeOf(rt).netns
/** By their text in `FakeNetns.rules`. */
const ruleSpecs = new Map<string, RuleSpec>()
/** RT_TABLE_MAIN and RTPROT_KERNEL of linux/rtnetlink.h. */
const [MAIN_TABLE, ORIGIN_KERNEL] = [254, 2]

/** Replaces the previous one, so tests must be serial. */
export function startFakeNetwork(directory: string): FakeNetwork {
  return kernel = new FakeNetwork(directory)
}

function describeLink({ addresses, kind, mac, mtu, name, routes, up }: FakeLink): string[] {
  if (name === 'lo') return [name]
  const routeLines = [...routes].map(([key, { gateway }]) => `route ${key}${gateway ? ` via ${gateway}` : ''}`)
  return [`${kind} ${mac} mtu ${mtu} ${up ? 'up' : 'down'}`, ...addresses, ...routeLines].map(line => `${name} ${line}`)
}

const linksOf = (rt: Rtnetlink): FakeLink[] => [...netnsOf(rt).links.values()]
const linkAt = (rt: Rtnetlink, index: number | null | undefined): FakeLink =>
  linksOf(rt).find(one => one.index === index)!
const routeOf = (spec: RouteSpec): Route => ({ ...spec, gateway: spec.gateway ?? null, table: spec.table ?? MAIN_TABLE,
  source: spec.source ?? null, metric: spec.metric ?? 0 })
const ruleText = ({ family = 4, inputDevice = '', priority, source, sourcePort, table }: RuleSpec): string =>
  `rule ${family} ${priority} ${table} ${inputDevice}${source ? ` from ${source}` : ''}`
  + (sourcePort ? ` sport ${sourcePort}` : '')

function rulesOf(rt: Rtnetlink, family = 4): Rule[] {
  return [...netnsOf(rt).rules].flatMap(text => ruleSpecs.get(text) ?? []).filter(spec => (spec.family ?? 4) === family)
    .map(spec => ({ protocol: null, port: null, lastPort: null, sourcePort: null, source: null, destination: null,
      suppressedPrefix: null, origin: ORIGIN_KERNEL,
      isPlain: spec.inputDevice === undefined && spec.withoutMark === undefined, ...spec })
    )
}

function addRule(rt: Rtnetlink, spec: RuleSpec): void {
  ruleSpecs.set(ruleText(spec), spec)
  netnsOf(rt).rules.add(ruleText(spec))
}

function putRoute(rt: Rtnetlink, route: RouteSpec): void {
  linkAt(rt, route.device).routes.set(`${route.destination} table ${route.table ?? 'main'}`, route)
}

function makeTap({ name }: { name: string }): Tap {
  if (!kernel.current.links.has(name)) kernel.addLink(kernel.current, { name, mac: null, mtu: 1500 }, 'tun')
  kernel.openTaps.set(--lastTap, kernel.current)
  return { fds: [lastTap], isMultiQueue: false }
}

function makeVeth(rt: Rtnetlink, near: Settings, far: Settings, fd: number): void {
  const netns = netnsOf(rt)
  kernel.addLink(netns, near, 'veth').peer = [kernel.find(fd), far.name]
  kernel.addLink(kernel.find(fd), far, 'veth').peer = [netns, near.name]
}

function withNetns<T>(which: string | number, run: () => T): T {
  const before = kernel.current
  kernel.current = kernel.find(which)
  try {
    return run()
  } finally {
    kernel.current = before
  }
}

/** A function that reports to `onChange` first. */
function change<Args extends unknown[], Result>(name: string,
  run: (...args: Args) => Result): (...args: Args) => Result {
  return (...args) => (kernel.onChange(name), run(...args))
}

function netlinkChange<Args extends unknown[]>(name: string,
  run: (...args: Args) => unknown): (...args: Args) => Promise<void> {
  return async (...args) => void change(name, run)(...args)
}

extendReplacements({
  'kernel/device/counters.ts': {
    readDeviceCounts: () =>
      new Map(
        [...kernel.current.links].map((
          [name, { sendDropped }],
        ) => [name, { receivedOctets: 0, received: 0, sentOctets: 0, sent: 0, sendDropped }]),
      ),
    readSendDropped: name => kernel.host.links.get(name)?.sendDropped,
  },
  'kernel/device/sysctl.ts': { deviceNames: () => [...kernel.host.links.keys()] },
  'kernel/device/tap-device.ts': {
    makeTap: change('makeTap', makeTap),
    closeTap: ({ fds }) => kernel.openTaps.delete(fds[0]!),
    openNetnsOfTap: fd => openSync(kernel.openTaps.get(fd)!.path, 'r'),
  },
  'kernel/namespace/netns.ts': {
    createNetns: change('createNetns', name => kernel.names.set(name, kernel.addNetns())),
    nameNetns: change('nameNetns', (name, path) => kernel.names.set(name, kernel.at(path)!)),
    deleteNetns: name => kernel.names.delete(name),
    netnsInode: path => kernel.at(path) === undefined ? null : statSync(kernel.at(path)!.path).ino,
    openNetns: name => openSync(kernel.find(name).path, 'r'),
    withNetns,
  },
  'kernel/netlink/address.ts': {
    setAddress: netlinkChange('setAddress', (rt, index, cidr) => linkAt(rt, index).addresses.add(cidr)),
    deleteAddress: netlinkChange('deleteAddress', (rt, index, cidr) => linkAt(rt, index).addresses.delete(cidr)),
  },
  'kernel/netlink/link.ts': {
    links: async rt => linksOf(rt),
    async linkByName(rt, name) {
      const link = netnsOf(rt).links.get(name)
      return link === undefined ? null : { ...link }
    },
    setLink: netlinkChange('setLink', (rt, name, settings) => kernel.setLink(netnsOf(rt), name, settings)),
    deleteLink: netlinkChange('deleteLink', (rt, name) => kernel.deleteLink(netnsOf(rt), name)),
  },
  'kernel/netlink/neighbour.ts': { setNeighbour: netlinkChange('setNeighbour', () => {}) },
  'kernel/netlink/route.ts': {
    routes: async (rt, family = 4) =>
      linksOf(rt).flatMap(link => [...link.routes.values()].map(routeOf))
        .filter(({ destination }) => destination.includes(':') === (family === 6)),
    deviceTowards: async () => null,
    putRoute: netlinkChange('putRoute', putRoute),
    setRoute: netlinkChange('setRoute', putRoute),
  },
  'kernel/netlink/rtnetlink.ts': { openRtnetlink },
  'kernel/netlink/rule.ts': {
    rules: async (rt, family) => rulesOf(rt, family),
    addRule: netlinkChange('addRule', addRule),
    deleteRule: netlinkChange('deleteRule', (rt, rule) => netnsOf(rt).rules.delete(ruleText(rule))),
  },
  'kernel/netlink/veth.ts': { makeVeth: netlinkChange('makeVeth', makeVeth) },
})
replacements.set('daemon/network/dns/sockets.ts', {
  removeNameRules: name => kernel.find(name).rules.delete('resolver'),
})
