// The address families of published ports, through every kind of change to a service.
import test from 'ava'
import { ServiceIndex } from '../../../cluster/services/service-index.ts'
import { hostLabel } from '../../../cluster/services/spec/port-claims.ts'
import { serviceChange, serviceInput } from '../../../cluster/services/spec/requests.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'
import { legacySpecOf } from '../../../cluster/legacy/service-layout.ts'
import { networkIdOf } from '../../store/records/shapes.ts'
import { changeService, planService, restoreService } from './plan.ts'

const FACTS = { services: new ServiceIndex(), reserved: [], networks: [{ id: networkIdOf('ingress'), name: 'ingress' }],
  contents: { secret: [], config: [] } }
const WEB = { published: 8080, target: 80 }

const plan = (ports: object[], before?: ServiceSpec, facts = FACTS): ServiceSpec =>
  planService('web', serviceInput.parse({ command: ['app'], ports }), facts, before)
const change = (spec: ServiceSpec, edits: object): ServiceSpec => changeService(spec, serviceChange.parse(edits), FACTS)
const hostsOf = ({ ports }: ServiceSpec): string[] => ports.map(hostLabel)
const older: ServiceSpec = { ...plan([WEB]), ports: [{ ...WEB, protocol: 'tcp', mode: 'ingress', source: 'node' }] }

test('a new port accepts both families, unless it has a family or an address', t => {
  const bindings = [{}, { family: 'ipv4' }, { hostIp: '0.0.0.0' }, { family: 'ipv6' }, { hostIp: '0::' }, { hostIp: '::1' }]
  t.deepEqual(bindings.flatMap(binding => hostsOf(plan([{ ...WEB, ...binding }]))),
    ['*', '0.0.0.0', '0.0.0.0', '[::]', '[::]', '[::1]'])
  t.throws(() => plan([{ ...WEB, hostIp: '127.0.0.1', family: 'both' }]), { message: /accepts only IPv4 clients/ })
  t.throws(() => plan([{ ...WEB, hostIp: 'fe80::1%eth0' }]), { message: /zone is not supported/ })
})

test('a service of an older release stays IPv4-only through a redeploy, an update and a rollback', t => {
  t.deepEqual(plan([WEB], older), older)
  t.deepEqual(plan([{ ...WEB, hostIp: '0.0.0.0' }], older), older)
  t.deepEqual(change(older, { portsAdd: [WEB] }), older)
  t.deepEqual(restoreService(older, FACTS), older)
  const moved = change(older, { portsRemove: [{ target: 80 }], portsAdd: [{ ...WEB, published: 8081 }] })
  t.deepEqual(hostsOf(moved), ['0.0.0.0'])
})

test('the user opens it to IPv6 without replacing its tasks', t => {
  for (const opened of [plan([{ ...WEB, family: 'both' }], older), change(older, { portsAdd: [{ ...WEB, family: 'both' }] }),
    change(older, { portsAdd: [{ ...WEB, hostIp: '::' }] })]) {
    t.deepEqual([hostsOf(opened), opened.task], [['*'], older.task])
  }
})

test('an update changes or removes one family of a port', t => {
  t.deepEqual(hostsOf(change(plan([WEB]), { portsAdd: [{ ...WEB, family: 'ipv4' }] })), ['0.0.0.0'])
  t.deepEqual(hostsOf(change(plan([WEB]), { portsRemove: [{ target: 80, hostIp: '0.0.0.0' }] })), ['[::]'])
  t.throws(() => change(older, { portsRemove: [{ target: 80, hostIp: '::' }] }), { message: /no published port/ })
})

test('two services can share a port number in different families', t => {
  const facts = { ...FACTS, services: new ServiceIndex([{ id: 'old', spec: { ...older, name: 'old' } }]) }
  t.deepEqual(hostsOf(plan([{ ...WEB, family: 'ipv6' }], undefined, facts)), ['[::]'])
  t.throws(() => plan([WEB], undefined, facts), { message: /already published by service "old"/ })
})

test('older nodes do not see an IPv6-only port', t => {
  const { ports } = legacySpecOf(plan([{ ...WEB, family: 'ipv6' }, { published: 1, target: 1, hostIp: '::1' }]))
  t.deepEqual(ports, [])
})
