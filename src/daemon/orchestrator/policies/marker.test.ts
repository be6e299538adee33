// What the rows of services record about policies.
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { policyIdOf, TABLE_POLICY } from '../../../cluster/policy/rows.ts'
import { missingPolicies } from '../../../cluster/policy/service-marks.ts'
import { reversal } from '../../../cluster/services/rollout/changes.ts'
import { requiresPolicy } from '../../../cluster/legacy/template.ts'
import { isCurrent, templateOf } from '../../../cluster/services/templates.ts'
import { encodeRow, TABLE_NETWORK } from '../../store/records/shapes.ts'
import { bench, input, NOW, WEB } from '../services/services.test-kit.ts'
import { affectedServices, markWrites, ServiceMarker } from './marker.ts'

function setUp() {
  const all = bench(true, 3)
  const { parts, records } = all
  let stamp = 10n
  const row = (key = WEB) => records.facts.rows.get(key)!
  return {
    ...all, row,
    setPolicy(name: string, spec: object | null) {
      const value = spec && encodeRow({ spec: { name, targets: [{ service: 'web' }], ...spec }, version: 1,
        createdAt: NOW, updatedAt: NOW })
      records.apply({ table: TABLE_POLICY, key: policyIdOf(name), value, hidden: false, stamp: stamp += 1n, writer: 'n1' })
    },
    /** Returns the number of rows written. */
    mark() {
      const writes = markWrites(records, WEB)
      parts.state.link.write(writes)
      return writes.length
    },
    awaited: () => Object.keys(row().awaitedPolicies ?? {}).sort(),
  }
}

const idsOf = (...names: string[]): string[] => names.map(policyIdOf).sort()

test('a policy changes the hash for older nodes, but not the version, the generation or what is current', async t => {
  const { mark, row, services, setPolicy } = setUp()
  await services.create(input({ constraints: ['node.role==manager'] }))
  const [before, shown] = [row(), services.get('web').spec]
  setPolicy('a', { ingress: [] })
  t.deepEqual([mark(), mark()], [1, 0])
  const marked = row()
  t.like(marked, { version: 1, generation: 1 })
  t.not(templateOf(marked), templateOf(before))
  t.true(isCurrent({ template: templateOf(before) }, marked))
  t.deepEqual(services.get('web').spec, shown)
  t.is((await services.replace('web', input({ constraints: ['node.role==manager'] }))).service.version, 1)
  t.is((await services.update('web', { replicas: 5 })).service.generation, 1)
  setPolicy('a', null)
  mark()
  t.is(templateOf(row()), templateOf(before))
  t.true(isCurrent({ template: templateOf(marked) }, row()))
  t.is(row().awaitedPolicies, undefined)
})

test('a new service awaits the latest enforcing policy of each direction', async t => {
  const { awaited, mark, services, setPolicy } = setUp()
  setPolicy('first', { ingress: [] })
  setPolicy('second', { ingress: [] })
  setPolicy('out', { egress: [] })
  setPolicy('audit', { ingress: [], egress: [], audit: true })
  setPolicy('other', { ingress: [], targets: [{ service: 'db' }] })
  await services.create(input())
  t.deepEqual(awaited(), idsOf('second', 'out'))
  setPolicy('third', { ingress: [] })
  t.is(mark(), 0, 'one more policy rewrites no service')
  setPolicy('out', null)
  mark()
  t.deepEqual(awaited(), idsOf('second', 'audit'))
})

test('a manager that lacks a policy keeps the marks, unless the update is forced', async t => {
  const { awaited, mark, records, row, services, setPolicy } = setUp()
  setPolicy('a', { ingress: [] })
  await services.create(input())
  records.apply({ table: TABLE_POLICY, key: policyIdOf('a'), value: null, hidden: true, stamp: 0n, writer: '' })
  t.is(mark(), 0)
  await services.update('web', { replicas: 2 })
  t.deepEqual(missingPolicies(row().awaitedPolicies, records.policyStamps), idsOf('a'))
  t.true(requiresPolicy(row().spec.task))
  await services.update('web', { force: true })
  t.deepEqual([awaited(), requiresPolicy(row().spec.task)], [[], false])
})

test('labels and default-deny networks select a service when it is written', async t => {
  const { put, row, services, setPolicy } = setUp()
  put(TABLE_NETWORK, 'net3', { name: 'closed', subnet: '10.0.3.0/24', gateway: '10.0.3.1', vni: 4099, mtu: null,
    labels: {}, createdAt: '2026-01-01', defaultDeny: true })
  setPolicy('a', { ingress: [], targets: [{ labels: ['tier=db'] }] })
  await services.create(input())
  t.false(requiresPolicy(row().spec.task))
  await services.update('web', { labelsAdd: { tier: 'db' } })
  t.deepEqual([requiresPolicy(row().spec.task), row().generation], [true, 1])
  await services.replace('web', input())
  t.false(requiresPolicy(row().spec.task))
  await services.replace('web', input({ networks: [{ network: 'closed', aliases: [] }] }))
  t.true(requiresPolicy(row().spec.task))
})

test('no rollback loses the marks', async t => {
  const { mark, row, services, setPolicy } = setUp()
  await services.create(input())
  const first = row().spec
  await services.update('web', { envAdd: ['A=1'] })
  setPolicy('a', { ingress: [] })
  t.is(mark(), 1)
  const automatic = reversal(row(), WEB, first, NOW, '').row
  t.true(requiresPolicy(automatic.spec.task))
  t.deepEqual(automatic.awaitedPolicies, row().awaitedPolicies)
})

test('a change of a policy affects the services that it selects, and those that awaited it', async t => {
  const { mark, records, services, setPolicy } = setUp()
  await services.create(input())
  const other = { ingress: [], targets: [{ service: 'db' }] }
  for (const [spec, expected] of [[other, []], [{ ingress: [] }, [WEB]], [other, [WEB]], [null, []],
    [{ egress: [] }, [WEB]], [null, [WEB]]]) {
    setPolicy('a', spec)
    t.deepEqual([affectedServices(records, new Set(idsOf('a'))), mark()], [expected, expected.length])
  }
})

test('many services are marked in small writes, which are not each waited for once one was not stored', async t => {
  const { parts, records, services, setPolicy } = setUp()
  for (let n = 0; n < 40; n++) await services.create(input({ name: `s${n}`, replicas: 0 }))
  setPolicy('a', { ingress: [], targets: [{}] })
  const { link } = parts.state
  const [ids, write, waiting] = [affectedServices(records, new Set(idsOf('a'))), link.write, []]
  link.write = writes => waiting.push(...writes)
  const marker = new ServiceMarker(withLoops({ clock: new FakeClock() }), link, new AbortController().signal)
  for (const [hasMajority, expected] of [[false, [8, 32]], [true, [8, 8, 8, 8, 8, 0]]]) {
    const sizes = []
    link.flush = async () => {
      const writes = waiting.splice(0)
      sizes.push(writes.length)
      if (hasMajority) write(writes)
    }
    t.deepEqual([await marker.mark(ids), sizes], [[], expected])
  }
  t.deepEqual(ids.flatMap(id => markWrites(records, id)), [])
})

test('a marker writes nothing after the end of its membership', async t => {
  const { parts, records, services, setPolicy } = setUp()
  await services.create(input({ replicas: 0 }))
  setPolicy('a', { ingress: [], targets: [{}] })
  const ids = affectedServices(records, new Set(idsOf('a')))
  const ending = new AbortController()
  const marking = new ServiceMarker(withLoops({ clock: new FakeClock() }), parts.state.link, ending.signal).mark(ids)
  ending.abort()
  await marking
  t.is(ids.flatMap(id => markWrites(records, id)).length, 1)
})
