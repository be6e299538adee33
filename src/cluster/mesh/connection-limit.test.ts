// Which connection gets a slot when all are taken, and which loses one.
import test from 'ava'
import { ConnectionLimit } from './connection-limit.ts'

/** Callers are "SOURCE NUMBER"; "!" marks one that has sent its request. */
const rows: [name: string, held: string, comes: string, loser: string | null, isTaken: boolean][] = [
  ['there is room', 'a1 a2 a3', 'a4', null, true],
  ['a source has all, another comes', 'a1 a2 a3 a4', 'b1', 'a1', true],
  ['who has said nothing goes first', 'a1! a2 a3 a4', 'b1', 'a2', true],
  ['and if all have said something, the oldest', 'a1! a2! a3! a4!', 'b1', 'a1', true],
  ['of its own source who is silent gives way', 'a1! a2 a3 a4', 'a5', 'a2', true],
  ['but nobody who has spoken', 'a1! a2! a3! a4!', 'a5', null, false],
  ['who has most loses, not who was first', 'b1 a1 a2 a3', 'c1', 'a1', true],
  ['two have as many: nothing is won by a change', 'a1! a2! b1! b2!', 'b3', null, false],
  ['everybody has one', 'a1 b1 c1 d1', 'e1', null, false],
]
for (const [name, held, comes, loser, isTaken] of rows) {
  test(`connection slots: ${name}`, t => {
    const limit = new ConnectionLimit<string>(4)
    for (const word of held.split(' ')) {
      const caller = word.replace('!', '')
      t.true(limit.take(caller, caller[0]!).isTaken)
      if (caller !== word) limit.settle(caller)
    }
    const offer = limit.take(comes, comes[0]!)
    t.deepEqual([offer.loser, offer.isTaken], [loser, isTaken])
    t.true(limit.size <= 4)
    limit.free(comes)
    t.true(limit.take('x1', 'x').isTaken || !isTaken)
  })
}
