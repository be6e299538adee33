// The real plans of the features, on a model of the kernel, under random changes of the state and of the host.
import assert from 'node:assert/strict'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../base/loop.test-kit.ts'
import { makeRandom } from '../../base/prng.ts'
import { planEgress } from './egress/plan.ts'
import { planExposures } from './exposure/plan.ts'
import { memoryRecord, ModelKernel } from './host/kernel.test-kit.ts'
import { isOwnDevice } from './host/names.ts'
import { HostReconciler } from './host/reconciler.ts'
import { NO_CHANGES } from './host/record.ts'
import { planIngress } from './ingress/plan.ts'
import { planRoutedPods } from './routed/feature.ts'

export const NOTHING = { subnet: null, hasTasks: false, hasIpv6Tasks: false, ports: [], exposed: [], pods: [] }
export const WEB = { protocol: 'tcp', first: 8080, last: 8080, family: 'both' }
export const PORTS = [WEB, { protocol: 'udp', first: 5000, last: 5999 }, { protocol: 'tcp', first: 81, last: 81,
  hostIp: '::1' }]
export const EXPOSED = [1, 2].map(n => ({
  exposure: { interface: `tmh00000000000${n}`, address: `10.0.${n}.2`, mac: `02:42:0a:00:0${n}:02`, route: n === 1 },
  network: { name: `net${n}`, subnet: `10.0.${n}.0/24`, mtu: 1450, internal: false,
    ...n === 2 && { subnet6: 'fd00:2::/64' } },
  isOpen: true,
}))
const PODS = [1, 2].map(n => ({ id: `00000000000${n}`, name: `pod${n}`, endpoints: [{ slot: n }] }))

const texts = new WeakMap()
const textOf = (rules: object[]): string => texts.get(rules) ?? texts.set(rules, JSON.stringify(rules)).get(rules)

/** One host, whose daemon can be killed and started again. */
export class ModelHost {
  readonly kernel: ModelKernel
  readonly clock = new FakeClock()
  readonly record = memoryRecord(() => this.kernel.beforeChange('record'))
  readonly logged = []
  wanted = NOTHING
  reconciler: HostReconciler

  constructor(linux?: string) {
    this.kernel = new ModelKernel(linux)
    this.restart()
  }

  restart() {
    const { clock, kernel, record } = this
    const keep = (facts, message) => this.logged.push(`${facts.feature}: ${message}`)
    const log = { debug() {}, info: keep, warn: keep, error: keep }
    this.reconciler = new HostReconciler(
      withLoops({ clock, kernel, record, log, config: { timers: { reconcileSeconds: 10 } } }),
    )
    const egress = () => ({
      network: this.wanted.subnet && { id: 'ab'.repeat(32), subnet: this.wanted.subnet },
      isUsed: { 4: this.wanted.hasTasks, 6: this.wanted.hasIpv6Tasks && kernel.settings.get('all').ipv6 !== undefined },
      tunnelPort: 4789,
      gossipPort: 7946,
      forwarded: this.wanted.hasTasks ? [{ protocol: 'tcp', published: 9000, target: 80, address: '172.18.0.3' }] : [],
      senders6: [{ device: 'tmg000000000001', address: 'fd00::3' }],
    })
    const ingress = () =>
      this.wanted.ports.length === 0 ? { kind: 'none' }
        : { kind: 'serving', mac: '02:42:0a:00:00:02', mtu: 1450, ports: this.wanted.ports, isComplete: true }
    const exposures = () => ({ exposed: this.wanted.exposed, resolverPort: 65_053, ownPorts: [4789], hasEgress: false })
    this.reconciler.add(
      { name: 'egress', plan: (host, family) => planEgress(egress(), host, family) },
      { name: 'published ports', plan: (host, family) => planIngress(ingress(), host, family) },
      { name: 'host access', plan: (host, family) => planExposures(exposures(), host, family) },
      { name: 'routed pods', plan: (host, family) => planRoutedPods(this.wanted.pods, host, family) },
    )
  }

  /** Features open their own TAPs. */
  async apply(wanted = this.wanted) {
    this.wanted = wanted
    const taps = [...wanted.ports.length > 0 ? ['tm-ingress'] : [],
      ...wanted.exposed.map(one => one.exposure.interface)]
    for (const name of taps.filter(one => !this.kernel.links.has(one))) {
      this.kernel.addLink(name, 'tun')
      this.kernel.setSysctl(['ipv6', 'conf', name, 'disable_ipv6'], 1)
    }
    await this.reconciler.apply()
  }

  /** What forwards although its filter is missing. */
  unfiltered(): string[] {
    const { kernel } = this
    const rulesOf = (label: string) => textOf(kernel.nft.get(label)?.rules ?? [])
    const isOn = (family, device, knob) => kernel.readSysctl([family, 'conf', device, knob]) === 1
    const found = []
    for (const device of kernel.deviceNames().filter(name => !isOwnDevice(name))) {
      const isCovered = (label: string) => rulesOf(label).includes(`"${device}"`)
      if (isOn('ipv4', device, 'forwarding') && !this.isRouter && !isCovered('ip tapmesh_forward'))
        found.push(`4 ${device}`)
      if (isOn('ipv6', device, 'force_forwarding') && !isCovered('ip6 tapmesh_forward')) found.push(`6 ${device}`)
    }
    if (isOn('ipv6', 'all', 'forwarding') && rulesOf('ip6 tapmesh_forward') === '[]') found.push('6 all')
    for (const { name, up } of kernel.links.values()) {
      if (name.startsWith('tmh') && up && rulesOf('ip tapmesh_host') === '[]') found.push(name)
    }
    return found
  }

  get isRouter(): boolean {
    return this.kernel.readSysctl(['ipv4', 'conf', 'all', 'forwarding']) === 1
  }
}

/** @throws if the reconciler violates a property */
export async function simulateHost(seed: number): Promise<void> {
  const random = makeRandom(seed)
  const below = (limit: number) => random() % limit
  const pick = list => list[below(list.length)]
  const some = list => list.filter(() => below(2) === 0)
  const linux = pick(['6.17', '6.17', '6.1', '6.1', 'ipv4'])
  const host = new ModelHost(linux)
  const { kernel } = host
  /** The same host without tapmesh. */
  const twin = new ModelHost(linux)
  const history = []

  const ownDevice = () => pick(kernel.deviceNames().filter(isOwnDevice))
  const onBoth = change => [kernel, twin.kernel].forEach(change)
  const outside = {
    'flush ruleset': () => kernel.nft.clear(),
    'flush a table': () => Object.assign(pick([...kernel.nft.values()]) ?? {}, { rules: [], fingerprint: 'flushed' }),
    'load an old table': () => Object.assign(pick([...kernel.nft.values()]) ?? {}, { rules: [{}], fingerprint: 'old' }),
    'delete a device': (name = ownDevice()) => name && kernel.removeLink(name),
    'set a device down': (name = ownDevice()) => name && kernel.setUp(name, false),
    'reset a device': (name = ownDevice()) =>
      name?.startsWith('tm-') && kernel.setSysctl(['ipv4', 'conf', name, 'rp_filter'], 1),
    'flush routes': () => kernel.routeList = kernel.routeList.filter(({ table }) => table === 254),
    'flush rules': () => kernel.ruleList = kernel.ruleList.filter(({ priority }) => ![1000, 1001].includes(priority)),
    'close an uplink': () => host.isRouter || kernel.setSysctl(['ipv4', 'conf', 'eth0', 'forwarding'], 0),
    'add an uplink': () => onBoth(one => one.addLink('wg0', 'wireguard', ['198.51.100.1/24', 'fd00:99::1/64'])),
    'remove an uplink': () => onBoth(one => one.removeLink('wg0')),
    'switch ip_forward': (value = below(2)) =>
      onBoth(one => one.setSysctl(['ipv4', 'conf', 'all', 'forwarding'], value)),
  }

  for (let round = 0; round < 8; round++) {
    const hasTasks = below(2) === 0
    const subnet = pick([null, '172.18.0.0/16', '172.19.0.0/16'])
    const wanted = below(3) === 0 ? host.wanted
      : { subnet, hasTasks, hasIpv6Tasks: hasTasks && below(2) === 0, ports: some(PORTS), exposed: some(EXPOSED),
        pods: some(PODS) }
    for (let count = below(3); count > 0; count--) {
      const [name, change] = pick(Object.entries(outside))
      history.push(name)
      change()
    }

    // After a kill, nothing changes any more. After a failure, the following changes do.
    const fault = pick(['none', 'kill', 'kill', 'failure', 'no nft'])
    let changesLeft = below(25)
    let before = []
    kernel.beforeChange = what => {
      changesLeft -= 1
      const fails = { kill: changesLeft < 0, failure: changesLeft === -1 && what !== 'record',
        'no nft': what.startsWith('nft') }
      if (fails[fault] === true) throw new Error(fault)
      before = host.unfiltered()
    }
    const opened = []
    kernel.afterChange = what =>
      opened.push(...host.unfiltered().filter(one => !before.includes(one)).map(one => `${what}: ${one}`))
    history.push(`${JSON.stringify(wanted)} with ${fault} after ${changesLeft}`)
    const where = `seed ${seed} on ${linux}:\n${history.join('\n')}`
    await host.apply(wanted)
    if (fault === 'no nft') {
      const unprotected = [4, 6].filter(family =>
        (kernel.nft.get(`ip${family === 4 ? '' : 6} tapmesh_forward`)?.rules.length ?? 0) === 0
      )
      assert.deepEqual(host.unfiltered().filter(one => unprotected.includes(Number(one[0]))), [],
        `forwarding stays on, ${where}`)
    }
    if (fault === 'kill') host.restart()
    if (fault !== 'none' && below(2) === 0) {
      assert.deepEqual(opened, [], `a change forwarded without a filter, ${where}`)
      continue
    }

    kernel.beforeChange = () => before = host.unfiltered()
    await host.apply()
    assert.deepEqual(opened, [], `a change forwarded without a filter, ${where}`)
    assert.deepEqual(host.reconciler.failures, [], where)
    // An address that a pass adds gets its alias in the next one, which the kernel's notification starts.
    await host.apply()
    assert.deepEqual(host.unfiltered(), [], where)
    assert.deepEqual((await host.reconciler.view()).objects.filter(({ state }) => state !== 'ok'), [], where)
    const fresh = new ModelHost(linux)
    if (kernel.links.has('wg0')) fresh.kernel.addLink('wg0', 'wireguard', ['198.51.100.1/24', 'fd00:99::1/64'])
    fresh.kernel.setSysctl(['ipv4', 'conf', 'all', 'forwarding'], Number(host.isRouter))
    await fresh.apply(wanted)
    await fresh.apply()
    assert.deepEqual(relevant(kernel), relevant(fresh.kernel), `it differs from a fresh host, ${where}`)
  }

  kernel.beforeChange = kernel.afterChange = () => {}
  await host.apply(NOTHING)
  assert.deepEqual(kernel.describe(), twin.kernel.describe(), `something is left, seed ${seed}:\n${history.join('\n')}`)
  assert.deepEqual(host.record.value, NO_CHANGES)
}

/** The IPv6 settings of a device without IPv6 have no effect, and the gateway receives no packets. */
function relevant(kernel: ModelKernel): string[] {
  const isOff = (device: string) => kernel.readSysctl(['ipv6', 'conf', device, 'disable_ipv6']) === 1
  return kernel.describe().map(line => isOff('tm-ingress') ? line.replace('"hasRedirect":true,', '') : line).filter(
    line => {
      const [, family, device] = /^sysctl (ipv.)\.([^.]+)\.(?!disable_ipv6)/.exec(line) ?? []
      return device === undefined || !isOwnDevice(device)
        || (family === 'ipv6' ? !isOff(device) : device !== 'tapmesh_gw')
    },
  )
}
