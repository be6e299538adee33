// What the packet path finds in its tables for the cluster's policies and endpoints.
import { setImmediate } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import test from 'ava'
import { parseIp } from '../../../base/ip.ts'
import { makeRandom, pick } from '../../../base/prng.ts'
import { macOfAddress, parseIpv4 } from '../../../base/text.ts'
import { matchesTask, selects, SERVICE_NAME_LABEL, type TaskIdentity } from '../../../cluster/policy/select.ts'
import type { TaskSelector } from '../../../cluster/policy/spec.ts'
import { withIdentity } from '../../../cluster/services/identity.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { HEAD_RULE_SETS, PORT_RULE_SETS } from '../../../path/fib/image.ts'
import { findNetwork, portWord } from '../../../path/fib/tables.ts'
import { KEY_IPV4, SERVICE_TCP, SET_IS_AUDIT } from '../../../path/policy/layout.ts'
import { findPeer, findRuleSet, matchRules, NO_PEER, NO_POLICY } from '../../../path/policy/match.ts'
import { fakeTap, TestNode } from '../dataplane/node.test-kit.ts'
import { ANNOUNCED_LABELS_BYTES_MAX } from './labels.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 1)
const VNIS = { red: 4097, blue: 4098 }
const PEER = '10.0.1.50'

function member(): TestNode {
  const node = new TestNode().join()
  for (const [name, vni] of Object.entries(VNIS)) node.network(name, vni)
  node.node('n2', '192.168.56.12')
  return node
}

function setPolicy(node: TestNode, name: string, spec: object | null): void {
  node.put('policy', name, spec && { spec: { name, ...spec }, version: 1, createdAt: 1, updatedAt: 1 })
}

const allowing = (target: TaskSelector, ...peers: object[]) => ({ targets: [target], ingress: [{ peers, ports: [] }] })

/** Its port ID and the last byte of its address are its slot. */
function runLocal(node: TestNode, slot: number, service: string | null, labels = {}): void {
  node.run(slot, slot, 'red', `10.0.1.${slot}`, service === null ? { labels }
    : { service: { service }, labels: { ...labels, [SERVICE_NAME_LABEL]: service } })
  node.state.taps.set(slot, fakeTap())
}

/** For a TCP connection in "red" to the task in `slot`. */
function verdict(node: TestNode, slot: number, from = PEER): string {
  const { tables } = node
  const id = portWord(tables, slot, PORT_RULE_SETS)
  if (id === 0) return 'open'
  const [set, network, address] = [findRuleSet(tables, id), findNetwork(tables, VNIS.red), parseIpv4(from) | 0]
  const policy = matchRules(tables, set, { network, peer: findPeer(tables, network, address), family: KEY_IPV4,
    address: Int32Array.of(address, 0, 0, 0), service: SERVICE_TCP + 80 })
  if (policy !== NO_POLICY) return `allowed by ${node.publisher.policies.policyAt(policy)?.spec.name}`
  return tables.words[set + SET_IS_AUDIT] === 1 ? 'audited' : 'denied'
}

test('a port has its guard in the update that attaches it', t => {
  const node = member()
  setPolicy(node, 'db', { targets: [{ service: 'db' }], ingress: [] })
  node.publisher.publish()
  const { updates } = node.tunnel.datapath
  const count = updates.length
  runLocal(node, 1, 'db')
  t.deepEqual([verdict(node, 1), updates.length], ['denied', count + 1])
})

test('a task of an older release has the labels of its generation of the service, also while it starts', t => {
  const node = member()
  runLocal(node, 1, 'db')
  setPolicy(node, 'db', allowing({ service: 'db' }, { service: 'api', labels: ['tier=web', 'team'] }))
  const { task } = specOf('api', 1, { containerLabels: { tier: 'web' } })
  node.service('api', withIdentity(task, undefined, [], 4), { labels: { team: 'a' } })
  node.endpoint('n2/1', 'red', PEER, { task: 'api.1.t1', taskId: 'c1' })
  t.is(verdict(node, 1), 'denied')
  node.task('n2/t1', 'api', '1', 'starting', null)
  t.is(verdict(node, 1), 'allowed by db')
  node.task('n2/t1', 'api', '1', 'running', 'c2')
  t.is(verdict(node, 1), 'denied', 'another container has only its name')
})

test('of two endpoints with one address, only the one that gets the frames counts', t => {
  const node = member()
  runLocal(node, 1, 'db')
  setPolicy(node, 'db', allowing({ service: 'db' }, { labels: ['trusted'] }))
  node.endpoint('n2/2', 'red', PEER)
  node.endpoint('n2/1', 'red', PEER, { labels: { trusted: '' } })
  t.is(verdict(node, 1), 'denied')
  node.put('endpoint', 'n2/2', null)
  t.is(verdict(node, 1), 'allowed by db')
  t.deepEqual(node.publisher.policies.peerAt('red', parseIp(PEER))?.identity,
    { service: null, labels: { trusted: '' }, networks: ['red'] })
})

test('a host is no task, but a sender in its network', t => {
  const node = member()
  runLocal(node, 1, 'db')
  node.endpoint('n2/1', 'red', PEER, { taskId: 'host:n2' })
  setPolicy(node, 'db', allowing({ service: 'db' }, {}))
  t.is(verdict(node, 1), 'denied')
  setPolicy(node, 'db', allowing({ service: 'db' }, { network: 'red' }))
  t.is(verdict(node, 1), 'allowed by db')
})

test('a client that appears as an ingress address matches no cidr= but the one for all addresses', t => {
  const node = member()
  runLocal(node, 1, 'db')
  const verdictWith = (peer: object, from = '10.0.0.2'): string => {
    setPolicy(node, 'db', allowing({ service: 'db' }, peer))
    return verdict(node, 1, from)
  }
  t.is(verdictWith({ cidr: '10.0.0.0/8' }), 'allowed by db', 'before there is an ingress network')
  node.network('ingress', 4096, { subnet: '10.0.0.0/24', gateway: '10.0.0.1' })
  for (const peer of [{ cidr: '10.0.0.0/8' }, { cidr: '10.0.0.2/32' }, { cidr: '0.0.0.0/0', except: ['192.0.2.0/24'] }]) {
    t.is(verdictWith(peer), 'denied', peer.cidr)
  }
  t.is(verdictWith({ cidr: '0.0.0.0/0' }), 'allowed by db')
  t.is(verdictWith({ cidr: '10.0.0.0/8' }, PEER), 'allowed by db')
})

test('a host that routes others into a network matches only the cidr= for its own address', t => {
  const node = member()
  runLocal(node, 1, 'db')
  setPolicy(node, 'db', allowing({ service: 'db' }, { cidr: '10.0.0.0/8' }))
  for (const [route, expected] of [[false, 'allowed by db'], [true, 'denied'], [false, 'allowed by db'], [true, 'denied']]) {
    node.endpoint('n2/1', 'red', PEER, { taskId: 'host:n2', route })
    t.is(verdict(node, 1), expected)
  }
  setPolicy(node, 'db', allowing({ service: 'db' }, { cidr: `${PEER}/32` }))
  t.is(verdict(node, 1), 'allowed by db')
})

test('this node announces that it routes into a network, and applies that itself', t => {
  const node = member()
  runLocal(node, 1, 'db')
  setPolicy(node, 'db', allowing({ service: 'db' }, { cidr: '10.0.0.0/8' }))
  node.state.exposures.add({ portId: 9, slot: 9, network: 'red', address: PEER, mac: macOfAddress(parseIpv4(PEER)),
    interface: 'tmhred', name: 'n1-host', route: true })
  t.is(verdict(node, 1), 'denied')
  t.true(node.state.link!.records.endpointsOf('red').find(({ address }) => address === PEER)?.route)
})

test('a default-deny network selects its tasks without a cluster, and an audit policy cannot open them', t => {
  const node = new TestNode()
  node.network('red', VNIS.red, { scope: 'local', defaultDeny: true })
  runLocal(node, 1, null)
  t.is(verdict(node, 1), 'denied')
  setPolicy(node.join(), 'all', { ...allowing({}), audit: true })
  t.is(verdict(node, 1), 'denied')
})

test('the task of a removed service stays restricted until it ends', t => {
  const node = member()
  node.service('db', {}, { labels: { tier: 'data' } })
  runLocal(node, 1, 'db')
  runLocal(node, 2, null, { tier: 'data' })
  setPolicy(node, 'data', { targets: [{ labels: ['tier=data'] }], ingress: [] })
  t.deepEqual([verdict(node, 1), verdict(node, 2)], ['denied', 'denied'])
  node.service('db', {}, {}, { isRemoved: true })
  node.put('service', 'db', null)
  setPolicy(node, 'data', null)
  t.deepEqual([verdict(node, 1), verdict(node, 2)], ['denied', 'open'])
  node.state.tasks.delete(node.state.tasks.get('local1'))
  node.publisher.publish()
  t.is(node.publisher.policies.selected.size, 0)
})

test('a stopping daemon keeps its selections when the rows disappear', t => {
  const node = member()
  runLocal(node, 1, null)
  setPolicy(node, 'all', { targets: [{}], ingress: [] })
  node.publisher.publish()
  node.publisher.freeze()
  node.state.set({ link: null })
  t.deepEqual([verdict(node, 1), node.publisher.policies.selected.size], ['denied', 1])
})

test('endpoint rows have the labels of their task, except generated ones and the longest', t => {
  const node = member()
  runLocal(node, 1, 'db')
  runLocal(node, 2, null, { long: 'x'.repeat(ANNOUNCED_LABELS_BYTES_MAX), tier: 'web' })
  node.publisher.publish()
  t.deepEqual([...node.state.link.records.endpoints.values()].map(({ labels }) => labels), [undefined, { tier: 'web' }])
})

test('with 1,000 policies and endpoints, a new endpoint changes few words', t => {
  const node = member()
  runLocal(node, 1, 'db')
  const add = (n: number): void => node.endpoint(`n2/${n}`, 'red', `10.1.${n >> 8}.${n & 255}`, { labels: { n: String(n) } })
  for (let n = 0; n <= 1000; n++) setPolicy(node, `p${n}`, allowing({ service: 'db' }, { labels: [`n=${n}`] }))
  for (let n = 0; n < 1000; n++) add(n)
  const before = node.tables.words.slice()
  add(1000)
  t.is(verdict(node, 1, '10.1.3.232'), 'allowed by p1000')
  t.true(before.filter((word, at) => word !== node.tunnel.datapath.tables.words[at]).length < 100)
})

/** 40 local tasks and 300 remote ones run, and then the first policy arrives. It allows the last remote task. */
function withBacklog() {
  const node = member()
  const slots = Array.from({ length: 40 }, (_, n) => n + 1)
  for (const slot of slots) runLocal(node, slot, 'db')
  for (let n = 1; n < 300; n++) node.endpoint(`n2/${n}`, 'red', `10.1.${n >> 8}.${n & 255}`)
  node.endpoint('n2/300', 'red', PEER, { labels: { trusted: '' } })
  node.publisher.publish()
  setPolicy(node, 'db', allowing({ service: 'db' }, { labels: ['trusted'] }))
  node.publisher.publish()
  return { node, verdicts: () => new Set(slots.map(slot => verdict(node, slot))) }
}

test('running tasks get a policy a few at a time, and never before the peers that it allows are known', async t => {
  const { node, verdicts } = withBacklog()
  const { policies } = node.publisher
  for (let before = 0; policies.hasBacklog; await setImmediate()) {
    t.false(verdicts().has('denied'))
    t.true(policies.selected.size - before <= 2)
    before = policies.selected.size
  }
  t.deepEqual(verdicts(), new Set(['allowed by db']))
})

test('a new task, and one that gets its port again, do not wait behind the running ones', async t => {
  const { node, verdicts } = withBacklog()
  runLocal(node, 41, 'db')
  node.state.taps.set(40, fakeTap())
  t.deepEqual([39, 40, 41].map(slot => verdict(node, slot)), ['open', 'allowed by db', 'allowed by db'])
  await node.publisher.policies.settled()
  t.deepEqual(verdicts(), new Set(['allowed by db']))
})

test('only a running task that a policy selects waits for the connection table', async t => {
  const node = member()
  let [calls, isReady] = [0, false]
  node.tunnel.datapath.prepareGuards = () => ++calls > 0 && isReady
  runLocal(node, 1, 'db')
  node.publisher.publish()
  setPolicy(node, 'api', { targets: [{ service: 'api' }], ingress: [] })
  t.deepEqual([verdict(node, 1), calls], ['open', 0])
  setPolicy(node, 'db', { targets: [{ service: 'db' }], ingress: [] })
  runLocal(node, 2, 'db')
  t.deepEqual([verdict(node, 1), verdict(node, 2), node.publisher.policies.hasBacklog], ['open', 'denied', true])
  isReady = true
  await node.publisher.policies.settled()
  t.is(verdict(node, 1), 'denied')
})

for (const step of ['release', 'freeze']) {
  test(`no task is left waiting for a policy in the tables of ${step}()`, t => {
    const { node, verdicts } = withBacklog()
    node.publisher[step]()
    t.deepEqual(verdicts(), new Set(['allowed by db']))
  })
}

test('after every step of a random history, the verdicts are those of the policies', t => {
  const random = makeRandom(SEED)
  const of = <T>(...values: T[]): T => values[pick(random, values.length)]!
  const labels = () => of({}, { tier: 'a' }, { tier: 'b' })
  const selector = (): TaskSelector => ({ ...of({}, {}, { service: of('api', 'db') }),
    ...of({}, { labels: [of('tier', 'tier=a', 'team=x')] }), ...of({}, {}, { network: of('red', 'blue') }) })
  const node = member()
  const serviceLabels = { api: {}, db: {} }
  const policies = new Map()
  /** By the last byte of the address: local from 1 to 3, remote from 4 to 6. */
  const tasks = new Map()
  const identityOf = (n: number): TaskIdentity => {
    const { networks, own, service } = tasks.get(n)
    return { service, networks, labels: { ...serviceLabels[service], ...own } }
  }
  const changeService = (name = of('api', 'db')): void => {
    serviceLabels[name] = { ...labels(), ...of({}, { team: 'x' }) }
    node.service(name, {}, { labels: serviceLabels[name] })
  }
  const changePolicy = (name = of('p', 'q', 'r')): void => {
    const spec = of(null, { ...allowing(selector(), selector(), ...of([], [selector()])), audit: of(false, false, true) })
    if (spec === null) policies.delete(name)
    else policies.set(name, spec)
    setPolicy(node, name, spec)
  }
  const toggleTask = (n = 1 + pick(random, 6)): void => {
    const task = { service: of('api', 'db', null), own: labels(), networks: of(['red'], ['blue', 'red']) }
    const isNew = !tasks.delete(n)
    const address = `10.0.1.${n}`
    if (isNew) tasks.set(n, task)
    if (n > 3) {
      for (const network of isNew ? task.networks : ['red', 'blue']) {
        if (!isNew) node.put('endpoint', `n2/${n}${VNIS[network]}`, null)
        else node.endpoint(`n2/${n}${VNIS[network]}`, network, address, { task: `x.1.t${n}`, taskId: `c${n}`, labels: task.own })
      }
      if (isNew && task.service !== null) node.task(`n2/t${n}`, task.service, '1', 'running', `c${n}`)
      else node.put('task', `n2/t${n}`, null)
    } else if (isNew) {
      runLocal(node, n, task.service, task.own)
      const record = node.state.tasks.get(`local${n}`)
      const blue = { portId: 10 + n, slot: 10 + n, network: 'blue', address, mac: macOfAddress(parseIpv4(address)) }
      if (task.networks.includes('blue')) node.state.tasks.update(record, { endpoints: [...record.endpoints, blue] })
    } else {
      node.state.taps.delete(n)
      node.state.tasks.delete(node.state.tasks.get(`local${n}`))
    }
  }
  const expected = (to: number, from: number): string => {
    const selecting = [...policies.values()].filter(spec => selects(spec, identityOf(to)))
    const enforced = selecting.filter(({ audit }) => !audit)
    if (selecting.length === 0) return 'open'
    const matches = (peer: TaskSelector): boolean => isDeepStrictEqual(peer, { network: 'red' })
      || (tasks.has(from) && matchesTask(peer, identityOf(from)))
    if ((enforced.length > 0 ? enforced : selecting).some(({ ingress }) => ingress[0].peers.some(matches))) return 'allowed'
    return enforced.length > 0 ? 'denied' : 'audited'
  }
  for (const name of ['api', 'db']) changeService(name)
  const seen = new Set<string>()
  for (let step = 0; step < 1000; step++) {
    for (let n = pick(random, 3); n >= 0; n--) of(changeService, changePolicy, toggleTask, toggleTask)()
    const pairs = [1, 2, 3].filter(to => tasks.has(to)).flatMap(to => [1, 2, 3, 4, 5, 6].map(from => [to, from]))
    const found = pairs.map(([to, from]) => verdict(node, to, `10.0.1.${from}`).split(' ')[0])
    t.deepEqual(found, pairs.map(([to, from]) => expected(to, from)), `seed ${SEED}, step ${step}`)
    for (const one of found) seen.add(one)
  }
  t.is(seen.size, 4)
  for (const name of policies.keys()) setPolicy(node, name, null)
  const { tables } = node
  t.true(tables.words[HEAD_RULE_SETS] <= 16, 'numbers are reused')
  t.true(Array.from({ length: 16 }, (_, id) => findRuleSet(tables, id)).every(set => set === 0))
  t.true([...tasks.keys()].every(n => findPeer(tables, findNetwork(tables, VNIS.red), parseIpv4(`10.0.1.${n}`)) === NO_PEER))
})
