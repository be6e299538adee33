// The Docker API access that is stored for a service.
import test from 'ava'
import { ServiceIndex } from '../../../cluster/services/service-index.ts'
import { capabilitiesOf } from '../../../cluster/legacy/template.ts'
import { splitDockerApiLabel, withDockerApiLabel } from '../../../cluster/services/spec/docker-socket.ts'
import { serviceChange, serviceInput } from '../../../cluster/services/spec/requests.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'
import { changeService, type PlanFacts, planService } from './plan.ts'

const SOCKET = { type: 'bind', source: '/var/run/docker.sock', target: '/s' } as const
const FACTS: PlanFacts = { networks: [], services: new ServiceIndex(), contents: { secret: [], config: [] },
  reserved: [], maxLevel: 3 }

const create = (fields: object, before?: ServiceSpec) =>
  planService('web', serviceInput.parse({ command: ['true'], ...fields }) as never, FACTS, before)
const update = (before: ServiceSpec, change: object) => changeService(before, serviceChange.parse(change) as never, FACTS)
const needsNewNode = ({ task }: ServiceSpec) => capabilitiesOf(task).includes('option.dockerApi')

test('a service that mounts the socket is read-only by default, and runs only on nodes that can provide it', t => {
  const spec = create({ mounts: [SOCKET] })
  t.is(spec.task.dockerApi, 'read-only')
  t.true(needsNewNode(spec))
  t.deepEqual(create({ mounts: [SOCKET] }, spec), spec)
  t.is(update(spec, { dockerApi: 'full' }).task.dockerApi, 'full')
  t.false(needsNewNode(update(spec, { mountsRemove: ['/s'] })))
})

test('a service of an older release keeps its tasks until they change', t => {
  const plain = create({ mounts: [{ ...SOCKET, source: '/other' }] })
  const old = { ...plain, task: { ...plain.task, mounts: [SOCKET] } }
  t.deepEqual(update(old, { replicas: 3 }).task, old.task)
  t.deepEqual(create({ mounts: [SOCKET] }, old).task, old.task)
  t.true(needsNewNode(update(old, { envAdd: ['A=b'] })))
})

test('an access level without the mount, and a label without effect, are refused', t => {
  const full = create({ mounts: [SOCKET], dockerApi: 'full' })
  const label = { 'tapmesh.docker-api': 'full' }
  for (const dockerApi of ['read-only', 'full', 'host']) t.throws(() => create({ dockerApi }), { message: /not mounted/ })
  t.throws(() => update(full, { mountsRemove: ['/s'] }), { message: /reset the access to "read-only"/ })
  t.is(update(full, { mountsRemove: ['/s'], dockerApi: 'read-only' }).task.dockerApi, undefined)
  t.throws(() => update(full, { labelsAdd: label }), { message: /specify --docker-api/ })
  t.throws(() => create({ mounts: [SOCKET], containerLabels: label }), { message: /deploy\.labels/ })
})

test('the label stands for the option', t => {
  const all = { 'a': 'b', 'tapmesh.docker-api': 'full' }
  t.deepEqual(splitDockerApiLabel(all), { labels: { a: 'b' }, dockerApi: 'full' })
  t.deepEqual(withDockerApiLabel({ a: 'b' }, { dockerApi: 'full' }), all)
  t.deepEqual(withDockerApiLabel(all, { dockerApi: 'read-only' }), { a: 'b' })
  t.throws(() => splitDockerApiLabel({ 'tapmesh.docker-api': 'yes' }), { message: /is "yes"; specify/ })
})
