// Every kind of attachment against a kernel that remembers its objects. Egress is real; DNS and policies are not.
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { macOf } from '../../../base/ip.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { Exclusive } from '../../common/exclusive.ts'
import { importCopy } from '../../fake-kernel/loader.test-kit.ts'
import { type FakeNetns, startFakeNetwork } from '../../fake-kernel/network.test-kit.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import type { AttachmentParts } from './steps.ts'
import { NO_CHANGES } from '../host/record.ts'

const { attachmentOf } = await importCopy<typeof import('./kinds.ts')>('daemon/network/attachment/kinds.ts')
const load = (path: string) => importCopy<any>(`daemon/network/${path}.ts`)
const { Drift } = await load('attachment/drift')
const { Egress } = await load('egress/egress')
const { openHostKernel } = await load('host/kernel')
const { HostReconciler } = await load('host/reconciler')
const { routedPods } = await load('routed/feature')
const { QueueDrops } = await importCopy<typeof import('../dataplane/queue-drops.ts')>(
  'daemon/network/dataplane/queue-drops.ts',
)
const { renumber } = await importCopy<typeof import('../leases/renumber.ts')>('daemon/network/leases/renumber.ts')
const { applyMtus } = await importCopy<typeof import('../underlay/task-mtus.ts')>(
  'daemon/network/underlay/task-mtus.ts',
)

const NETWORKS = [7, 8].map(n =>
  ({ id: `net${n}`, name: `net${n}`, vni: n, subnet: `10.${n}.0.0/24`, gateway: `10.${n}.0.1`,
    mtu: 1450 }) as NetworkRecord
)
const ENDPOINTS = NETWORKS.map(({ id, vni }, slot) => {
  const address = `10.${vni}.0.2`
  return { portId: vni, slot, network: id, interface: `eth${slot}`, address, mac: macOf(address), lease: null }
})
const EGRESS = { interface: 'eth2', address: '172.18.0.3', mac: macOf('172.18.0.3'), device: 'tmvabc' }

type Kind = Readonly<{
  record: (givenNetns: TaskRecord['givenNetns']) => Partial<TaskRecord>
  /** Some of what attach() creates. */
  creates: readonly string[]
  /** The TAP of its first endpoint: whether it is on the host, and its name. */
  tap?: readonly [boolean, string]
}>

const KINDS: Record<string, Kind> = {
  'own namespace': {
    record: () => ({ endpoints: ENDPOINTS, wayOut: EGRESS }),
    creates: ['tm-web: eth1 10.8.0.2/24', 'tm-web: eth0 route 224.0.0.0/4 table main', 'tm-web: eth2 172.18.0.3/16',
      'tm-web: eth2 route 0.0.0.0/0 table main via 172.18.0.1', 'tm-web: resolver'],
    tap: [false, 'eth0'],
  },
  'given namespace': {
    record: givenNetns => ({ givenNetns, endpoints: ENDPOINTS, wayOut: EGRESS }),
    creates: ['container: eth1 10.8.0.2/24', 'container: eth2 172.18.0.3/16', 'container: resolver'],
    tap: [false, 'eth0'],
  },
  'routed': {
    record: givenNetns => ({ givenNetns, routed: true, endpoints: ENDPOINTS.slice(0, 1) }),
    creates: ['container: eth0 route 0.0.0.0/0 table main via 10.7.0.1',
      'host: tmtabc tun 02:42:0a:07:00:02 mtu 1450 up'],
    tap: [true, 'tmtabc'],
  },
  'host network': { record: () => ({ hostNetwork: true }), creates: [] },
  'handed over': {
    record: () => ({ handedOver: { device: null, sandbox: null, isReserved: false },
      endpoints: ENDPOINTS.slice(0, 1) }),
    creates: [],
  },
}

/** A node with the stored task "web", which is not attached yet, and the namespace of a container. */
async function makeNode(t: ExecutionContext, { record }: Kind, options: Partial<TaskRecord> = { runtime: 'crun' }) {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-attachment-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const kernel = startFakeNetwork(directory)
  const container = kernel.addNetns()
  const state = memoryState({ networks: NETWORKS })
  state.taps.watch((_, after, before) => after ?? kernel.openTaps.delete(before!.fds[0]!)) // as the packet workers do
  const conditions = { pathMtu: 1450, canEnforcePolicies: true }
  const inUse = (network: NetworkRecord) => ({ ...network, mtu: conditions.pathMtu })
  const config = { wayOut: { enabled: true, subnet: '172.18.0.0/16' }, addresses: { restSeconds: 0 }, egress: {},
    mesh: { port: 7946 }, underlay: { port: 4789 }, timers: { reconcileSeconds: 10 } }
  const policy = {
    async protect() {
      kernel.onChange('protect')
      if (!conditions.canEnforcePolicies) throw new Error('cannot enforce the policies')
    },
  }
  const base = withLoops({ config, state, policy, clock: new FakeClock(), log: pino({ level: 'silent' }) })
  const host = { netns: kernel.host, dump: async () => [] }
  const reconciler = new HostReconciler({ ...base, kernel: openHostKernel(host),
    record: { value: NO_CHANGES, update() {} } })
  const changes = new Exclusive()
  const egress = new Egress({ ...base, host, changes, reconciler, modules: { missing: new Set() } })
  reconciler.add(egress, routedPods({ state, reconciler }))
  egress.start()
  await changes.runSurely(() => {})
  kernel.openTaps.clear() // that of the gateway

  const [addresses, served] = [new Set<string>(), new Set<string>()]
  const parts = {
    ...base,
    drift: new Drift(),
    egress,
    reconciler,
    plane: { inUse, networksInUse: () => NETWORKS.map(inUse), tapKind: { count: 1, offload: {} },
      queueDrops: new QueueDrops() },
    networks: { find: (id: string) => state.networks.find(id),
      releaseAddress: (_: string, address: string) => addresses.delete(address) },
    dns: {
      look({ id }: TaskRecord) {
        served.add(id)
        kernel.find('tm-web').rules.add('resolver')
      },
      end: ({ id }: TaskRecord) => served.delete(id),
    },
  } as unknown as AttachmentParts
  const describe = () => [
    ...kernel.describe({ container }),
    ...addresses,
    `${kernel.openTaps.size} TAPs open, ${state.taps.size} forwarding, ${served.size} resolvers`,
  ]
  const empty = describe()
  const task = {
    id: 'abc',
    name: 'web',
    complete: false,
    pid: null,
    pidStart: null,
    givenNetns: null,
    endpoints: [],
    wayOut: null,
    ...options,
    ...record({ path: container.path, inode: statSync(container.path).ino }),
  } as TaskRecord
  state.tasks.add(task)
  for (const { address } of task.endpoints) addresses.add(address)

  const kind = attachmentOf(task)
  const attach = async () => {
    await kind.attach(parts, task)
    state.tasks.update(task, { complete: true })
  }
  const repair = () => reconciler.apply().then(() => kind.repair(parts, task))
  const detach = (cleanUp = () => {}) => kind.detach(parts, task, async () => cleanUp())
  return { attach, conditions, container, describe, detach, empty, kernel, kind, parts, repair, state, task }
}

type Node = Awaited<ReturnType<typeof makeNode>>

/** Applies `damage` to each link of the task, inside its namespace and on the host. */
const toLinks = (damage: (node: Node, netns: FakeNetns, name: string) => void) => (node: Node) => {
  for (const netns of [node.kernel.host, ...node.kernel.names.values()]) {
    for (const name of netns.links.keys()) if (/^(?:eth|tm)/.test(name)) damage(node, netns, name)
  }
}

const DAMAGE: Record<string, (node: Node) => void> = {
  'the name of the namespace': ({ kernel }) => kernel.names.clear(),
  'addresses': toLinks((_, netns, name) => netns.links.get(name)!.addresses.clear()),
  'links that are down, with their routes': toLinks(({ kernel }, netns, name) =>
    kernel.setLink(netns, name, { up: false })
  ),
  'links': toLinks(({ kernel, state }, netns, name) => {
    kernel.deleteLink(netns, name)
    state.taps.clear()
  }),
  'rules': ({ kernel }) => [kernel.host, ...kernel.names.values()].forEach(({ rules }) => rules.clear()),
}

for (const [name, row] of Object.entries(KINDS)) {
  test.serial(`${name}: a second attach changes nothing`, async t => {
    const { attach, describe, kernel, state } = await makeNode(t, row)
    await attach()
    const attached = describe()
    t.deepEqual(row.creates.filter(line => !attached.includes(line)), [], attached.join('\n'))
    t.is(kernel.names.size, row.tap === undefined ? 0 : 1)
    const taps = [...state.taps.values()]
    await attach()
    t.deepEqual(describe(), attached)
    t.deepEqual([...state.taps.values()], taps)
  })

  test.serial(`${name}: one repair restores what was removed`, async t => {
    const node = await makeNode(t, row)
    await node.attach()
    const attached = node.describe()
    for (const [what, damage] of Object.entries(DAMAGE)) {
      damage(node)
      if (row.tap !== undefined) t.notDeepEqual(node.describe(), attached, what)
      await node.repair()
      t.deepEqual(node.describe(), attached, what)
    }
  })

  test.serial(`${name}: detach leaves nothing, even if the namespace has lost its name`, async t => {
    for (const hasName of [true, false]) {
      const { attach, describe, detach, empty, kernel, task } = await makeNode(t, row)
      await attach()
      const names = [...kernel.names.keys()]
      if (!hasName) kernel.names.clear()
      const atCleanUp: string[][] = []
      await detach(() => atCleanUp.push([...kernel.names.keys()]))
      t.deepEqual(atCleanUp, [names], 'processes can be found by the name')
      t.deepEqual(describe(), empty)
      t.like(task, { endpoints: [], wayOut: null })
      await detach()
      t.deepEqual(describe(), empty)
    }
  })

  if (row.tap === undefined) continue
  const [isOnHost, tap] = row.tap

  test.serial(`${name}: whichever step of attach fails, nothing forwards and detach leaves nothing`, async t => {
    for (let failing = 0;; failing += 1) {
      const { attach, describe, detach, empty, kernel, state } = await makeNode(t, row)
      const steps: string[] = []
      kernel.onChange = step => {
        if (steps.push(step) === failing + 1) throw new Error('injected')
      }
      const error = await attach().catch((cause: Error) => cause)
      if (steps.length <= failing) return t.true(failing > 10)
      const label = `step ${failing}: ${steps[failing]}`
      // A task starts without egress if that fails.
      if (error !== undefined)
        t.deepEqual([error.message, kernel.openTaps.size, state.taps.size], ['injected', 0, 0], label)
      await detach()
      t.deepEqual(describe(), empty, label)
    }
  })

  test.serial(`${name}: frames that its TAP dropped stay counted after detach`, async t => {
    const { attach, detach, kernel, parts } = await makeNode(t, row)
    await attach()
    const netns = isOnHost ? kernel.host : kernel.find('tm-web')
    netns.links.get(tap)!.sendDropped = 5
    await detach()
    t.is(parts.plane.queueDrops.total, 5)
  })

  test.serial(`${name}: a new address keeps the MTU of the path`, async t => {
    const { attach, conditions, kernel, parts, task } = await makeNode(t, row)
    await attach()
    conditions.pathMtu = 1300
    await applyMtus(parts)
    await renumber(parts, parts.networks, task, task.endpoints[0]!, '10.7.0.9')
    const { addresses, mtu } = kernel.find('tm-web').links.get('eth0')!
    t.true(addresses.has('10.7.0.9/24'))
    t.is(mtu, 1300)
  })

  test.serial(`${name}: nothing brings its link to the host up while policies cannot be enforced`, async t => {
    const { attach, conditions, kernel, parts, repair, task } = await makeNode(t, row)
    await attach()
    const link = [...kernel.host.links.values()].find(({ kind }) => kind === 'veth')!
    conditions.canEnforcePolicies = false
    kernel.setLink(kernel.host, link.name, { up: false }) // as GatewayPolicy does
    await repair().catch(() => {})
    t.false(link.up, 'repair')
    await applyMtus(parts)
    t.false(link.up, 'new MTU')
    await renumber(parts, parts.networks, task, task.endpoints[0]!, '10.7.0.9')
    t.false(link.up, 'new address')
    conditions.canEnforcePolicies = true
    await repair()
    t.true(link.up)
  })
}

const NET_ADMIN: Partial<TaskRecord> = { runtime: 'crun', capAdd: ['CAP_NET_ADMIN'] }
const DEFAULT = '0.0.0.0/0 table main'
const linkOf = ({ kernel }: Node, name: string) => kernel.find('tm-web').links.get(name)!
const defaultsOf = ({ describe }: Node) => describe().filter(line => /^tm-web: .* route 0\.0\.0\.0\/0/.test(line))

const OWN_CHANGES: Record<string, (node: Node) => unknown> = {
  'deletes its default route': node => linkOf(node, 'eth2').routes.delete(DEFAULT),
  'replaces its default route': node => {
    linkOf(node, 'eth2').routes.delete(DEFAULT)
    const link = linkOf(node, 'eth0')
    link.routes.set(DEFAULT, { destination: '0.0.0.0/0', device: link.index, gateway: '10.7.0.99' })
  },
  'flushes its routes': node => ['eth0', 'eth1', 'eth2'].forEach(name => linkOf(node, name).routes.clear()),
  'takes its interfaces down': ({ kernel }) =>
    ['eth0', 'eth2'].forEach(name => kernel.setLink(kernel.find('tm-web'), name, { up: false })),
  'removes its addresses': node => ['eth0', 'eth2'].forEach(name => linkOf(node, name).addresses.clear()),
  'lowers its MTU': node => linkOf(node, 'eth0').mtu = 1300,
  'renames its egress interface': ({ kernel }) => kernel.find('tm-web').links.delete('eth2'),
}

for (const [what, change] of Object.entries(OWN_CHANGES)) {
  test.serial(`nothing undoes it when a task with NET_ADMIN ${what}`, async t => {
    for (const kind of ['own namespace', 'given namespace']) {
      const node = await makeNode(t, KINDS[kind]!, NET_ADMIN)
      await node.attach()
      change(node)
      const changed = node.describe()
      await node.repair()
      await applyMtus(node.parts)
      for (const { fds } of node.state.taps.values()) node.kernel.openTaps.delete(fds[0]!)
      node.state.taps.clear() // as after a restart of the daemon
      await node.attach()
      t.deepEqual(node.describe(), changed, kind)
    }
  })
}

test.serial('only a task that cannot configure its network gets its default route back', async t => {
  const rows: [Partial<TaskRecord>, number][] = [[{ runtime: 'crun' }, 1], [{ runtime: 'crun', capAdd: ['ALL'] }, 0],
    [{ runtime: 'crun', capAdd: ['ALL'], capDrop: ['CAP_NET_ADMIN'] }, 1], [{ runtime: 'process' }, 0],
    [{ runtime: 'process', capDrop: ['ALL'] }, 1], [{ ...NET_ADMIN, capDrop: ['ALL'] }, 0]]
  for (const [options, count] of rows) {
    const node = await makeNode(t, KINDS['own namespace']!, options)
    await node.attach()
    linkOf(node, 'eth2').routes.delete(DEFAULT)
    await node.repair()
    t.is(defaultsOf(node).length, count, JSON.stringify(options))
  }
})

test.serial('a routed task keeps the default route deleted', async t => {
  const node = await makeNode(t, KINDS['routed']!, { runtime: 'process' })
  await node.attach()
  t.true(linkOf(node, 'eth0').routes.delete(DEFAULT))
  await node.repair()
  t.deepEqual(defaultsOf(node), [])
})

test.serial('a new egress interface gets a default route, unless the task had deleted the last one', async t => {
  const node = await makeNode(t, KINDS['own namespace']!, NET_ADMIN)
  await node.attach()
  const attached = node.describe()
  node.kernel.deleteLink(node.kernel.host, EGRESS.device)
  await node.repair()
  t.deepEqual(node.describe(), attached)
  linkOf(node, 'eth2').routes.delete(DEFAULT)
  await node.parts.egress.disconnect(node.task)
  node.state.tasks.update(node.task, { wayOut: EGRESS })
  await node.attach()
  t.deepEqual([...linkOf(node, 'eth2').addresses], ['172.18.0.3/16'])
  t.deepEqual(defaultsOf(node), [])
  // A reboot takes the namespace of a task without a process.
  node.kernel.deleteLink(node.kernel.host, EGRESS.device)
  node.kernel.names.clear()
  node.state.taps.clear()
  await node.attach()
  t.deepEqual(node.describe(), attached)
})

test.serial('whichever step of its setup is interrupted, a task with NET_ADMIN gets the rest', async t => {
  const whole = await makeNode(t, KINDS['own namespace']!, NET_ADMIN)
  await whole.attach()
  const attached = whole.describe()
  for (let failing = 0;; failing += 1) {
    const { attach, describe, kernel, repair } = await makeNode(t, KINDS['own namespace']!, NET_ADMIN)
    let steps = 0
    kernel.onChange = () => {
      if (steps++ === failing) throw new Error('injected')
    }
    await attach().catch(() => {})
    if (steps <= failing) return t.true(failing > 10)
    await repair()
    t.deepEqual(describe(), attached, `step ${failing}`)
  }
})

test.serial('resume reopens the TAPs of an own namespace and changes nothing else', async t => {
  const { attach, describe, kernel, kind, parts, state, task } = await makeNode(t, KINDS['own namespace']!)
  await attach()
  const attached = describe()
  state.taps.delete(ENDPOINTS[1]!.portId) // the namespace is found through the other one
  const steps: string[] = []
  kernel.onChange = step => steps.push(step)
  t.true(await kind.resume!(parts, task))
  t.deepEqual([steps, describe()], [['makeTap'], attached])
  state.taps.clear()
  t.false(await kind.resume!(parts, task))
})

test.serial('a broken interface does not keep the others from being repaired', async t => {
  const { attach, describe, kernel, repair, state } = await makeNode(t, KINDS['own namespace']!)
  await attach()
  for (const name of ['eth0', 'eth1', 'eth2']) kernel.deleteLink(kernel.find('tm-web'), name)
  state.taps.delete(ENDPOINTS[1]!.portId) // eth0 is still held, as after a rename
  await t.throwsAsync(repair, { message: 'interface eth0 not found' })
  t.true(['tm-web: eth1 10.8.0.2/24', 'tm-web: eth2 172.18.0.3/16'].every(line => describe().includes(line)))
  t.is(state.taps.size, 2)
})

test.serial('a given namespace keeps an interface that was there before', async t => {
  const { attach, container, detach, kernel } = await makeNode(t, KINDS['given namespace']!)
  kernel.addLink(container, { name: 'eth0', mac: null, mtu: 1500 }, 'tun')
  await t.throwsAsync(attach, { message: /"eth0" already exists/ })
  await detach()
  t.deepEqual([...container.links.keys()], ['lo', 'eth0'])
})
