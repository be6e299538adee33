import test from 'ava'
import { serviceOf } from './answer.test-kit.ts'
import { hostnamesOf, ReservedNames } from './reserved-names.ts'

const NAMES = ['db', 'db-0', 'db-1', 'db-01', 'db-3', 'db-4', 'db-#', '#', 'db-', 'n2x', 'nx', 'node1']

const rows: [template: string, replicas: number | null, reserved: string[]][] = [
  ['', 3, []],
  ['DB', 0, ['db']],
  ['db.example.com', null, ['db']],
  ['db-{{.Task.Slot}}', 3, ['db-1', 'db-3']],
  ['{{ .Service.Name }}-{{ .Task.Slot }}.example.com', 1, ['db-1']],
  ['n{{.Task.Slot}}x', 3, ['n2x']],
  ['db-{{.Task.Slot}}', null, []],
  ['{{.Node.Hostname}}', null, []],
  ['db-{{.Task.Slot}}{{.Task.ID}}', 3, []],
]
for (const [template, replicas, expected] of rows) {
  test(`host name "${template}" with ${replicas} replicas reserves [${expected.join(' ')}]`, t => {
    const reserved = new ReservedNames()
    const service = serviceOf('db', null, [], { network: 'net', hostnames: hostnamesOf(template, 'db', replicas) })
    const namesIn = (network: string) => NAMES.filter(name => reserved.ownerOf(network, name) !== null)
    reserved.toggleService(service, true)
    t.deepEqual([namesIn('net'), namesIn('other')], [expected, []])
    reserved.toggleService(service, false)
    t.deepEqual(namesIn('net'), [])
  })
}

test('a copy for the standby has the names of the containers', t => {
  const [original, copy] = [new ReservedNames(), new ReservedNames()]
  original.toggleContainer({ network: 'net', container: 'app-db-1', names: ['app-db-1', 'db'] }, true)
  for (const one of original.containers()) copy.toggleContainer(one, true)
  t.is(copy.ownerOf('net', 'db'), 'container app-db-1')
})
