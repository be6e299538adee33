import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { STACK_LABEL } from '../services/spec/stack-label.ts'
import { selects } from './select.ts'
import { TargetIndex } from './target-index.ts'

const name = fc.constantFrom('a', 'b')
const target = fc.oneof(
  fc.record({ service: name, stack: name, network: name, labels: fc.subarray(['a', 'a=', 'a=b', 'b=a=b']) },
    { requiredKeys: [] }),
  fc.constantFrom('a', 'b', undefined).map(namespace => ({ pods: { namespace, labels: [], namespaceLabels: [] } })),
)
const policy = fc.array(target, { minLength: 1, maxLength: 3 }).map(targets => ({ spec: { targets } }))
const task = fc.record({
  service: fc.option(name),
  networks: fc.subarray(['a', 'b']),
  labels: fc.dictionary(fc.constantFrom('a', 'b', STACK_LABEL), fc.constantFrom('', 'a', 'b', 'a=b')),
  pod: fc.constantFrom(undefined, { namespace: 'a' }, { namespace: 'b' }),
})

test('after any changes, the candidates include each current policy that selects the task, and no earlier one', async t => {
  const changes = fc.array(fc.tuple(fc.nat(4), fc.option(policy, { nil: undefined })))
  await fc.assert(fc.property(changes, task, (all, identity) => {
    const [index, current] = [new TargetIndex(), []]
    for (const [key, after] of all) {
      index.replace(current[key], after)
      current[key] = after
    }
    const found = index.candidates(identity)
    return found.every(one => current.includes(one))
      && current.every(one => one === undefined || !selects(one.spec, identity) || found.includes(one))
  }), { numRuns: 1000 })
  t.pass()
})

test('the policies of other services, stacks, labels and networks are not candidates', t => {
  const index = new TargetIndex()
  for (let n = 0; n < 250; n++) {
    for (const one of [{ service: `${n}` }, { stack: `${n}` }, { labels: [`app=${n}`] }, { network: `${n}` }])
      index.replace(undefined, { spec: { targets: [one] } })
  }
  t.is(index.candidates({ service: '1', labels: { [STACK_LABEL]: '2', app: '3' }, networks: ['4'] }).length, 4)
})
