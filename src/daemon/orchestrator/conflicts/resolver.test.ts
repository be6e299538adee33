// Changes on both sides of a partition, for every kind of object.
import test from 'ava'
import { TABLE_POLICY } from '../../../cluster/policy/rows.ts'
import * as changes from '../../../cluster/services/rollout/changes.ts'
import { serviceIdOf, TABLE_NODE_SPEC, TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { VALUE_OCTETS_MAX } from '../../../cluster/tables/rows.ts'
import { lostChanges } from '../../diagnostics/doctor/checks/changes.ts'
import { KEY_SETTINGS, roleKey } from '../../store/records/cluster-rows.ts'
import { serviceTables } from '../../store/records/facts.ts'
import { KEY_SECRETS, TABLE_CLUSTER, TABLE_NETWORK } from '../../store/records/shapes.ts'
import { serviceView, namedServices } from '../services/show.ts'
import { HISTORY_WRITERS_MAX } from './history.ts'
import { LOST_REPORT_MS } from './lost-changes.ts'
import { type Manager, put, startManagers } from './managers.test-kit.ts'

const WEB = serviceIdOf('web')
const NODE1 = 'id0001'
const OWNER = { owner: 'ops' }

const policy = (spec: object = {}, version = 1) =>
  put(TABLE_POLICY, 'p', { version, createdAt: 1, updatedAt: 1,
    spec: { name: 'db', targets: [{}], ingress: [{ peers: [], ports: [] }], ...spec } })
const content = (kind: string, row: object = {}) =>
  put(kind, 'c', { name: 'pw', digest: 'a'.repeat(64), octets: 3, labels: {}, createdAt: 1, ...row })
const network = (row: object = {}) => ({ name: 'net', subnet: '10.0.1.0/24', gateway: '10.0.1.1', vni: 4097, mtu: null,
  labels: {}, createdAt: '2026-01-01T00:00:00Z', ...row })
const nodeSpec = (row: object) =>
  put(TABLE_NODE_SPEC, NODE1, { availability: 'active', labels: {}, version: 2, ...row })
const settings = (row: object) => put(TABLE_CLUSTER, KEY_SETTINGS, { version: 2, updatedAt: 1, labels: {}, ...row })
const role = (row: object) => put(TABLE_CLUSTER, roleKey(NODE1), row)

const webOn = ({ records }: Manager) => records.facts.rows.get(WEB)!
const createWeb = (on: Manager) =>
  on.command(...changes.creation(serviceTables(on.records), WEB, specOf('web', 1), on.wallMs).writes)
function updateWeb(on: Manager, change: object, task: object = {}): void {
  const { spec } = webOn(on)
  const next = { ...spec, ...change, task: { ...spec.task, ...task } }
  on.command(...changes.update(serviceTables(on.records), WEB, next, on.wallMs).writes)
}
const findings = (on: Manager): string[] =>
  lostChanges(on.records, on.wallMs).map(({ text }) => text.replace(/ at \S+/, ''))

/** node0 and node1 on one side, and node2 on the other. */
function partitioned(before: (on: Manager) => void = () => {}) {
  const all = startManagers()
  const [left, , right] = all.managers as [Manager, Manager, Manager]
  before(left)
  all.settle()
  all.cutOff(right)
  return { ...all, left, right }
}

const CASES = {
  'a revocation': { base: policy(), change: policy({ ingress: [] }, 2), label: policy({ labels: OWNER }, 2),
    holds: ({ policies }) => policies.get('p').spec.ingress.length === 0, object: 'policy db',
    fields: 'labels.owner, ingress' },
  'a drain': { change: nodeSpec({ availability: 'drain' }), label: nodeSpec({ labels: OWNER }),
    holds: ({ nodeSpecs }) => nodeSpecs.get(NODE1).availability === 'drain', object: 'node node1',
    fields: 'availability, labels.owner' },
  'a setting': { base: settings({ version: 1 }), change: settings({ maxLevel: 3 }), label: settings({ labels: OWNER }),
    holds: records => records.settings.get(KEY_SETTINGS).maxLevel === 3, object: 'cluster settings',
    fields: 'labels.owner, maxLevel' },
}
for (const [what, { base, change, fields, holds, label, object }] of Object.entries(CASES)) {
  for (const isLabelFirst of [false, true]) {
    test(`${isLabelFirst ? 'an earlier' : 'a later'} label does not undo ${what}, and its loss is reported`, t => {
      const { heal, left, managers, right } = partitioned(on => base && on.command(base))
      if (isLabelFirst) right.command(label)
      left.command(change)
      if (!isLabelFirst) right.command(label)
      heal()
      for (const manager of managers) {
        t.true(holds(manager.records))
        t.deepEqual(findings(manager),
          [`the change to ${object} on node2 was lost to a concurrent one on node0; they differed in ${fields}`])
      }
      t.like(managers.flatMap(({ logged }) => logged)[0], { manager: 'node2', winner: 'node0',
        fields: fields.split(', ') })
    })
  }
}

for (const [object, base, label] of [
  ['policy db', policy(), policy({ labels: OWNER }, 2)],
  ['secret pw', content('secret'), content('secret', { labels: OWNER })],
  ['config pw', content('config'), content('config', { labels: OWNER })],
] as const) {
  test(`a label does not bring back the removed ${object}`, t => {
    const { heal, left, right } = partitioned(on => on.command(base))
    left.command({ ...base, value: null })
    right.command(label)
    heal()
    t.is(right.node.tables!.get(base.table, base.key), null)
    t.deepEqual(findings(right), [
      `the change to ${object} on node2 was lost, because node0 had removed the ${base.table}`,
    ])
    right.command(base)
    heal()
    t.not(left.node.tables!.get(base.table, base.key), null, 'it can be created again')
    t.deepEqual(findings(left), [])
  })
}

test('an object that was removed and created again stays as it was created', t => {
  const { heal, left, right } = partitioned(on => on.command(content('secret')))
  left.command(put('secret', 'c', null))
  left.command(content('secret', { digest: 'b'.repeat(64), createdAt: 2 }))
  right.command(content('secret', { labels: OWNER }))
  heal()
  t.is(right.records.contents.secret.get('c')!.digest, 'b'.repeat(64))
  t.is(findings(left).length, 1)
})

test('an object that is created after a removal on the other side stays', t => {
  const { heal, left, right } = partitioned()
  left.command(policy())
  left.command(put(TABLE_POLICY, 'p', null))
  right.command(policy())
  right.command(policy({ labels: OWNER }, 2))
  heal()
  t.deepEqual([left.records.policies.get('p')!.spec.labels, findings(left)], [OWNER, []])
})

test('of two secrets with one name, the first stays', t => {
  const { heal, left, right } = partitioned()
  left.command(content('secret'))
  right.command(content('secret', { digest: 'b'.repeat(64), createdAt: 2 }))
  heal()
  t.is(right.records.contents.secret.get('c')!.digest, 'a'.repeat(64))
  t.deepEqual(findings(right), [
    'the change to secret pw on node2 was lost to a concurrent one on node0; they differed in data',
  ])
})

for (const isFirst of [true, false]) {
  test(`of two networks with one name, the encrypted one stays if it is the ${isFirst ? 'first' : 'second'}`, t => {
    const { heal, left, right } = partitioned()
    const later = { createdAt: '2026-01-02T00:00:00Z' }
    left.command(put(TABLE_NETWORK, 'n', isFirst ? { sealed: network() } : network()))
    right.command(put(TABLE_NETWORK, 'n', isFirst ? network(later) : { sealed: network(later) }))
    heal()
    t.true(left.records.networks.get('n')!.encrypted)
    t.regex(findings(left)[0]!, new RegExp(`network net on node${isFirst ? 2 : 0} was lost .* differed in encrypted$`))
  })
}

test('the same change on both sides is no conflict', t => {
  const { heal, left, managers, right } = partitioned()
  for (const [n, side] of [left, right].entries()) {
    side.command(put(TABLE_NETWORK, 'n', network({ createdAt: `2026-01-0${n + 1}` })),
      content('secret', { createdAt: n }),
      nodeSpec({ availability: 'drain' }))
    createWeb(side)
  }
  heal()
  t.deepEqual(managers.flatMap(({ logged, repairs }) => [...logged, ...repairs]), [])
})

test('a loss is reported although its manager has restarted, until the change is repeated', t => {
  const { heal, left, right, world } = partitioned(createWeb)
  updateWeb(right, {}, { env: ['PASSWORD=hunter2'] })
  world.kill(right.node)
  right.start()
  for (let replicas = 2; replicas <= 20; replicas++) updateWeb(left, { replicas })
  heal()
  const shown = () => serviceView(left.records, namedServices(left.records)[0]!).lostChange
  t.like(shown(), { version: 2, node: 'node2', winner: 'node0', fields: ['replicas', 'env.PASSWORD'] })
  t.is(right.logged.length, 1)
  t.notRegex(JSON.stringify(right.logged), /hunter2/)
  updateWeb(left, { labels: OWNER })
  t.is(findings(left).length, 1)
  updateWeb(left, {}, { env: ['PASSWORD=hunter2'] })
  heal()
  t.deepEqual([shown(), findings(right)], [undefined, []])
})

test('a report expires, and is deleted with the next one', t => {
  const { cutOff, heal, left, managers, right } = partitioned()
  left.command(role({ role: 'manager' }))
  right.command(role({ role: 'worker' }))
  heal()
  t.deepEqual(findings(left), [
    'the change to node node1 on node0 was lost to a concurrent one on node2; they differed in role',
  ])
  for (const { node } of managers) node.aheadMs += LOST_REPORT_MS
  t.deepEqual(findings(left), [])
  cutOff(right)
  left.command(nodeSpec({ labels: { a: '1' } }))
  right.command(nodeSpec({ labels: { b: '1' } }))
  heal()
  t.deepEqual([...right.records.lostChanges.values()].map(({ fields }) => fields), [['labels.a', 'labels.b']])
})

test('an automatic rollback does not replace an update, nor does its rollout', t => {
  const { heal, left, right } = partitioned(on => {
    createWeb(on)
    updateWeb(on, {}, { command: ['broken'] })
  })
  updateWeb(left, {}, { command: ['fixed'] })
  right.background(...changes.reversal(webOn(right), WEB, specOf('web', 1), right.wallMs, 'rolled back').writes)
  heal()
  t.deepEqual(webOn(right).spec.task.command, ['fixed'])
  t.like(right.records.rollouts.get(WEB), { generation: 3, state: 'updating' })
  t.deepEqual(findings(left), [])
})

const mark = (on: Manager) =>
  on.background(
    { table: TABLE_SERVICE, key: WEB, value: encodeService({ ...webOn(on), awaitedPolicies: { p: '1' } }) },
  )

test('recording policies replaces neither a label nor a removal', t => {
  const { cutOff, heal, left, right } = partitioned(createWeb)
  updateWeb(left, { labels: OWNER })
  mark(right)
  heal()
  t.deepEqual(webOn(right).spec.labels, OWNER)
  cutOff(right)
  left.command(...changes.removal(serviceTables(left.records), WEB, left.wallMs))
  mark(right)
  heal()
  t.deepEqual([webOn(right), findings(left)], [undefined, []])
})

test('recording policies does not replace a service that was removed and created again unchanged', t => {
  const { heal, left, right } = partitioned(createWeb)
  left.command(...changes.removal(serviceTables(left.records), WEB, left.wallMs))
  createWeb(left)
  mark(right)
  heal()
  t.deepEqual([right.records.facts.services.has(WEB), findings(left)], [true, []])
})

test('a write in the background does not make an earlier change win', t => {
  const { heal, left, right } = partitioned(createWeb)
  updateWeb(right, { replicas: 2 })
  updateWeb(left, { replicas: 3 })
  mark(right)
  heal()
  t.is(webOn(right).spec.replicas, 3)
  t.regex(findings(left)[0]!, /service web on node2 was lost/)
})

test('the confirmation of a demotion does not replace a promotion', t => {
  const { heal, left, right } = partitioned(on => on.command(role({ role: 'worker' })))
  left.command(role({ role: 'manager' }))
  right.background(role({ role: 'worker', retiredAt: right.wallMs }))
  heal()
  t.deepEqual([right.records.roles.get(NODE1)!.role, findings(right)], ['manager', []])
})

test('a lost rotation of a join token is reported, but not restored', t => {
  const { heal, left, right } = partitioned()
  left.command(put(TABLE_CLUSTER, KEY_SECRETS, { digest: 'a'.repeat(64) }))
  right.background(put(TABLE_CLUSTER, KEY_SECRETS, { digest: 'b'.repeat(64) }))
  heal()
  t.is(left.node.tables!.get(TABLE_CLUSTER, KEY_SECRETS)!.stamp.node, right.node.id)
  t.regex(findings(right)[0]!, /join tokens on node0 was lost .* may be valid again$/)
})

test('a manager that has missed sequential changes of many others finds no conflict', t => {
  const { cutOff, heal, managers } = startManagers(1, HISTORY_WRITERS_MAX + 3)
  const [absent, ...others] = managers as [Manager, ...Manager[]]
  absent.command(policy(), content('secret'), content('config'))
  absent.command(put('config', 'c', null))
  cutOff(absent)
  for (const [n, manager] of others.entries()) manager.command(policy({ labels: { n: String(n) } }, n + 2))
  others[0]!.command(put('secret', 'c', null))
  others[1]!.command(content('secret', { digest: 'b'.repeat(64), createdAt: 2 }), content('config'))
  others[2]!.command(content('config', { labels: OWNER }))
  heal()
  t.deepEqual(managers.flatMap(({ logged, repairs }) => [...logged, ...repairs]), [])
})

test('objects that an older release has written are protected too', t => {
  const { heal, left, right } = partitioned(on => {
    on.isOlder = true
    on.command(policy(), content('secret'))
    on.isOlder = false
    on.start()
  })
  left.command(policy({ ingress: [] }, 2), put('secret', 'c', null))
  right.command(policy({ labels: OWNER }, 2), content('secret', { labels: OWNER }))
  heal()
  t.deepEqual([right.records.policies.get('p')!.spec.ingress, right.records.contents.secret.size], [[], 0])
})

test('sequential changes of an older manager are no conflict', t => {
  const { cutOff, heal, managers } = startManagers()
  const [newer, absent, older] = managers as [Manager, Manager, Manager]
  older.isOlder = true
  absent.command(policy(), content('secret'))
  createWeb(absent)
  cutOff(absent)
  for (const [n, manager] of [older, newer, older].entries()) {
    manager.command(policy({ labels: { n: String(n) } }, n + 2), n === 1 ? put('secret', 'c', null) : content('secret'))
    updateWeb(manager, { replicas: n + 2 })
    if (n === 1) heal()
  }
  heal()
  t.deepEqual(managers.flatMap(({ logged, repairs }) => [...logged, ...repairs]), [])
})

test('the later change of an older manager wins and is reported, unless it only records policies', t => {
  const { heal, left, right } = partitioned(on => {
    createWeb(on)
    on.command(policy())
  })
  right.isOlder = true
  left.command(policy({ ingress: [] }, 2))
  updateWeb(left, { replicas: 7 })
  right.command(policy({ labels: OWNER }, 2))
  mark(right)
  heal()
  t.deepEqual([webOn(right).spec.replicas, left.records.policies.get('p')!.spec.labels], [7, OWNER])
  t.regex(findings(left).join('\n'), /^the change to policy db on node0 was lost to a concurrent one on node2[^\n]*$/)
})

test('the history never makes a row too large', t => {
  const [manager] = startManagers().managers as [Manager]
  const padded = (length: number) => nodeSpec({ labels: { pad: 'x'.repeat(length) } })
  const room = VALUE_OCTETS_MAX - padded(0).value!.length
  manager.command(padded(room))
  t.is(manager.records.nodeSpecs.get(NODE1)!.labels['pad']!.length, room)
})
