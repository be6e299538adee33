// Detach keys in input that arrives in arbitrary pieces, and what reaches the task.
import test from 'ava'
import { DETACH_KEYS, DetachKeys, parseDetachKeys } from './detach-keys.ts'

const texts: [text: string, octets: string][] = [
  [DETACH_KEYS, '1011'],
  ['ctrl-a,d', '0164'],
  ['ctrl-@,ctrl-[,ctrl-\\,ctrl-],ctrl-^,ctrl-_', '001b1c1d1e1f'],
  ['x', '78'],
]
for (const [text, octets] of texts) {
  test(`detach keys: ${text}`, t => t.is(Buffer.from(parseDetachKeys(text)).toString('hex'), octets))
}

for (const text of ['', 'ctrl-', 'ctrl-P', 'ctrl-1', 'ab', 'ctrl-p,', 'ctrl-p ctrl-q', 'é']) {
  test(`detach keys refused: "${text}"`, t => {
    t.throws(() => parseDetachKeys(text), { code: 'TM_USAGE', message: /--detach-keys .*invalid key/ })
  })
}

const typed: [name: string, keys: string, pieces: string[], passed: string[], isOver: boolean][] = [
  ['none of them', 'a,b', ['xyz'], ['xyz'], false],
  ['both at once, and what follows is nobody\'s', 'a,b', ['xabz'], ['x'], true],
  ['in two pieces', 'a,b', ['xa', 'b'], ['x', ''], true],
  ['the first alone is held back, and given with the next key', 'a,b', ['a', 'x'], ['', 'ax'], false],
  ['the first twice', 'a,b', ['a', 'a', 'b'], ['', 'a', ''], true],
  ['a beginning inside of a beginning', 'a,a,b', ['aaab'], ['a'], true],
  ['a longer one', 'a,b,a,c', ['ababac'], ['ab'], true],
  ['one key', 'ctrl-p', ['ls\u0010'], ['ls'], true],
]
for (const [name, keys, pieces, passed, isOver] of typed) {
  test(`typed: ${name}`, t => {
    const reader = new DetachKeys(parseDetachKeys(keys))
    const read = pieces.map(piece => reader.read(Buffer.from(piece)))
    t.deepEqual(read.map(one => Buffer.from(one.passed).toString()), passed)
    t.is(read.at(-1)!.isOver, isOver)
  })
}
