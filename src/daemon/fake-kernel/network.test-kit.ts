// A fake kernel that remembers namespaces, links, addresses, routes and rules, for tests of what a change leaves behind.
// Import it before importCopy(). A namespace is an empty file, so that it has an inode and can be opened.
import { fstatSync, openSync, statSync, writeFileSync } from 'node:fs'
import { NotFoundError } from '../../base/errors.ts'
import type { Tap } from '../../kernel/device/tap-device.ts'
import type { RouteSpec } from '../../kernel/netlink/route.ts'
import type { RuleSpec } from '../../kernel/netlink/rule.ts'
import './kernel.test-kit.ts'
import { replacements } from './loader.test-kit.ts'

type Settings = { name: string; mac: string | null; mtu: number }
type FakeLink = Settings & {
  index: number
  kind: string | null
  up: boolean
  addresses: Set<string>
  routes: Map<string, RouteSpec>
  sendDropped: number
  peer?: readonly [FakeNetns, string]
}
export type FakeNetns = Readonly<{ path: string; links: Map<string, FakeLink>; rules: Set<string> }>
type Socket = Readonly<{ netns: FakeNetns }>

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
    const link = { ...settings, kind, index: ++this.#lastIndex, up: false, addresses: new Set<string>(),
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

/** Replaces the previous one, so tests must be serial. */
export function startFakeNetwork(directory: string): FakeNetwork {
  return kernel = new FakeNetwork(directory)
}

function describeLink({ addresses, kind, mac, mtu, name, routes, up }: FakeLink): string[] {
  if (name === 'lo') return [name]
  const routeLines = [...routes].map(([key, { gateway }]) => `route ${key}${gateway ? ` via ${gateway}` : ''}`)
  return [`${kind} ${mac} mtu ${mtu} ${up ? 'up' : 'down'}`, ...addresses, ...routeLines].map(line => `${name} ${line}`)
}

const linksOf = ({ netns }: Socket): FakeLink[] => [...netns.links.values()]
const linkAt = (rt: Socket, index: number | null | undefined): FakeLink => linksOf(rt).find(one => one.index === index)!
const ruleText = ({ family = 4, inputDevice = '', priority, table }: RuleSpec): string =>
  `rule ${family} ${priority} ${table} ${inputDevice}`

function rulesOf({ netns }: Socket, family = 4): object[] {
  return [...netns.rules].map(line => line.split(' ')).filter(words => words[1] === String(family))
    .map(([, , priority, table, inputDevice]) => ({ priority: Number(priority), table: Number(table),
      ...inputDevice !== '' && { inputDevice } })
    )
}

function putRoute(rt: Socket, route: RouteSpec): void {
  linkAt(rt, route.device).routes.set(`${route.destination} table ${route.table ?? 'main'}`, route)
}

function makeTap({ name }: { name: string }): Tap {
  if (!kernel.current.links.has(name)) kernel.addLink(kernel.current, { name, mac: null, mtu: 1500 }, 'tun')
  kernel.openTaps.set(--lastTap, kernel.current)
  return { fds: [lastTap], isMultiQueue: false }
}

function makeVeth({ netns }: Socket, near: Settings, far: Settings, fd: number): void {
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

/** Functions that report to `onChange` first. Those of netlink return promises. */
function changes(functions: Record<string, (...args: never[]) => unknown>, isAsync = true): object {
  return Object.fromEntries(Object.entries(functions).map(([name, run]) => {
    const change = (...args: never[]): unknown => (kernel.onChange(name), run(...args))
    return [name, isAsync ? async (...args: never[]) => change(...args) : change]
  }))
}

const FAKES: Record<string, object> = {
  'device/counters': {
    readDeviceCounts: () => kernel.current.links,
    readSendDropped: (name: string) => kernel.host.links.get(name)?.sendDropped,
  },
  'device/sysctl': { deviceNames: () => [...kernel.host.links.keys()] },
  'device/tap-device': {
    ...changes({ makeTap }, false),
    closeTap: ({ fds }: Tap) => kernel.openTaps.delete(fds[0]!),
    openNetnsOfTap: (fd: number) => openSync(kernel.openTaps.get(fd)!.path, 'r'),
  },
  'namespace/netns': {
    ...changes({
      createNetns: (name: string) => kernel.names.set(name, kernel.addNetns()),
      nameNetns: (name: string, path: string) => kernel.names.set(name, kernel.at(path)!),
    }, false),
    deleteNetns: (name: string) => kernel.names.delete(name),
    netnsInode: (path: string) => kernel.at(path) === undefined ? null : statSync(kernel.at(path)!.path).ino,
    openNetns: (name: string) => openSync(kernel.find(name).path, 'r'),
    withNetns,
  },
  'netlink/address': changes({
    setAddress: (rt: Socket, index: number, cidr: string) => linkAt(rt, index).addresses.add(cidr),
    deleteAddress: (rt: Socket, index: number, cidr: string) => linkAt(rt, index).addresses.delete(cidr),
  }),
  'netlink/link': {
    links: async (rt: Socket) => linksOf(rt),
    linkByName: async ({ netns }: Socket, name: string) => netns.links.has(name) ? { ...netns.links.get(name) } : null,
    ...changes({
      setLink: ({ netns }: Socket, name: string, change: Partial<FakeLink>) => kernel.setLink(netns, name, change),
      deleteLink: ({ netns }: Socket, name: string) => kernel.deleteLink(netns, name),
    }),
  },
  'netlink/neighbour': changes({ setNeighbour() {} }),
  'netlink/route': {
    routes: async (rt: Socket) => linksOf(rt).flatMap(link => [...link.routes.values()]),
    deviceTowards: async () => null,
    ...changes({ putRoute, setRoute: putRoute }),
  },
  'netlink/rtnetlink': {
    openRtnetlink: () => ({ netns: kernel.current, dump: async () => [], change: async () => {}, close() {} }),
  },
  'netlink/rule': {
    rules: async (rt: Socket, family?: number) => rulesOf(rt, family),
    ...changes({
      addRule: ({ netns }: Socket, rule: RuleSpec) => netns.rules.add(ruleText(rule)),
      deleteRule: ({ netns }: Socket, rule: RuleSpec) => netns.rules.delete(ruleText(rule)),
    }),
  },
  'netlink/veth': changes({ makeVeth }),
}
for (const [name, fakes] of Object.entries(FAKES)) {
  replacements.set(`kernel/${name}.ts`, { ...replacements.get(`kernel/${name}.ts`), ...fakes })
}
replacements.set('daemon/network/dns/sockets.ts', {
  removeNameRules: (name: string) => kernel.find(name).rules.delete('resolver'),
})
