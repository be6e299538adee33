// The queue against a plain set.
import test from 'ava'
import { PriorityQueue } from './priority-queue.ts'
import { makeRandom, pick } from './prng.ts'

test('the least member is first after any additions, changes and deletions', t => {
  const random = makeRandom(1)
  const members = Array.from({ length: 40 }, () => ({ value: 0 }))
  const queue = new PriorityQueue<{ value: number }>((a, b) => a.value - b.value)
  const model = new Set<{ value: number }>()
  for (let n = 0; n < 3000; n += 1) {
    const member = (n % 5 === 0 ? queue.first : undefined) ?? members[pick(random, members.length)]!
    const verb = pick(random, 3) === 0 ? 'delete' : 'add'
    member.value = pick(random, 100)
    for (const set of [queue, model]) set[verb](member)
    t.is(queue.first?.value ?? Infinity, Math.min(...Array.from(model, ({ value }) => value)))
  }
  t.is(queue.size, model.size)
})
