// The options of task-options.ts, from a request to the row and back.
import test from 'ava'
import { serviceChange, serviceInput } from '../../../cluster/services/spec/requests.ts'
import { bench } from './services.test-kit.ts'

async function created(fields: object) {
  const { services } = bench()
  const { service } = await services.create(serviceInput.parse({ name: 'web', command: ['sleep'], ...fields }))
  return { service, update: async (change: object) => (await services.update('web', serviceChange.parse(change))).service }
}

const changes: [before: object, change: object, after: object][] = [
  [{ init: true, stopSignal: 'INT', maxReplicasPerNode: 1 }, { init: false, stopSignal: null, maxReplicasPerNode: 0 },
    { init: undefined, stopSignal: undefined, maxReplicasPerNode: undefined }],
  [{ hosts: ['db=10.0.0.1', 'db:[::1]', 'db2:10.0.0.2'] }, { hostsRemove: ['db'], hostsAdd: ['x:::2', 'db2=10.0.0.2'] },
    { hosts: ['db2:10.0.0.2', 'x:::2'] }],
  [{ hosts: ['a=10.0.0.1', 'b:[::1]', 'c:fd00::1:2'] }, { hostsRemove: ['a=10.0.0.1', 'b:[::1]', 'c:fd00::1'] },
    { hosts: ['c:fd00::1:2'] }],
  [{ dns: ['127.0.0.11'] }, { dnsAdd: ['127.0.0.11', '127.0.0.1'] }, { dns: ['127.0.0.1'] }],
  [{ dns: ['10.0.0.1'] }, { dnsRemove: ['10.0.0.1'], groupsAdd: ['adm'], dnsSearchRemove: ['a'] },
    { dns: undefined, groups: ['adm'], dnsSearch: undefined }],
  [{ sysctls: { 'net.a': '1', 'net.b': '1 2' } }, { sysctlsRemove: ['net.a'], containerLabelsAdd: { a: 'b' } },
    { sysctls: { 'net.b': '1 2' }, containerLabels: { a: 'b' } }],
  [{ capAdd: ['net_admin'], capDrop: ['CAP_KILL'] }, { capAdd: ['KILL', 'BPF'], capDrop: ['NET_ADMIN', 'BPF', 'all'] },
    { capAdd: ['CAP_BPF'], capDrop: ['ALL'] }],
  [{ capAdd: ['ALL'], capDrop: ['KILL'] }, { capAdd: ['reset'] }, { capAdd: undefined, capDrop: ['CAP_KILL'] }],
  [{ constraints: ['node.platform.os==linux'] },
    { constraintsRemove: ['node.platform.os==linux'], constraintsAdd: ['node.platform.arch!=s390x'] },
    { constraints: ['node.platform.arch!=s390x'] }],
]
for (const [before, change, after] of changes) {
  test(`${JSON.stringify(change)} replaces the tasks`, async t => {
    const { generation, spec } = await (await created(before)).update(change)
    t.deepEqual(Object.fromEntries(Object.keys(after).map(key => [key, spec.task[key]])), after)
    t.is(generation, 2)
  })
}

test('scaling keeps the options and the tasks', async t => {
  const { service, update } = await created({ init: true, capDrop: ['ALL'], restartWindowMs: 9, tty: true,
    placementPrefs: ['spread=node.labels.zone'], containerLabels: { b: '', a: '' } })
  const scaled = await update({ replicas: 3, containerLabelsAdd: { b: '' } })
  t.deepEqual([scaled.generation, scaled.spec.task], [1, service.spec.task])
})

for (const [fields, message] of [
  [{ capAdd: ['RESET'] }, /unknown capability/], [{ stopSignal: 'RTMIN+99' }, /signal name or number/],
  [{ hosts: ['a\nb:10.0.0.1'] }, /NAME:ADDRESS/], [{ dns: ['example.org'] }, /IP address/],
  [{ sysctls: { 'vm.swappiness': '1' } }, /not namespaced/], [{ sysctls: { 'net./../vm': '1' } }, /separate its parts/],
  [{ sysctls: { 'net/ipv4/ip_forward': '1' } }, /contains .*; separate its parts with dots/],
  [{ hosts: [':host-gateway'] }, /NAME:ADDRESS/],
  [{ placementPrefs: ['spread=node.hostname'] }, /spread=node\.labels\.KEY/],
  [{ mode: 'global', maxReplicasPerNode: 1 }, /require --mode replicated/],
] as const) {
  test(`refused: ${JSON.stringify(fields)}`, async t => void await t.throwsAsync(created(fields), { message }))
}
