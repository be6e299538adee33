import test from 'ava'
import { Exposures } from './exposures.ts'

test('the egress network can be neither exposed nor hidden, and the error explains why', async t => {
  const exposures = new Exposures({
    changes: { run: async change => change() },
    networks: { find() { throw new Error('not found') } },
    state: { wayOut: { id: 'a'.repeat(25), isStanding: true, subnet: '172.18.0.0/16' }, tasks: { list: () => [] } },
  })
  await t.throwsAsync(exposures.expose('tapmesh_gwbridge'),
    { message: /pre-defined network and cannot be exposed; .*`tapmesh network expose`/ })
  await t.throwsAsync(exposures.hide('a'.repeat(12)),
    { message: /^"tapmesh_gwbridge" is a pre-defined network and cannot be hidden; .*egress\.enabled/ })
  await t.throwsAsync(exposures.expose('other'), { message: 'not found' })
})
