// Which places are asked for the nodes that somebody names.
import test from 'ava'
import { targetsOf } from './join.ts'

const rows: [seed: string, asked: string[]][] = [
  ['node1', ['node1 7946']],
  ['192.168.56.11:7000', ['192.168.56.11 7000']],
  ['192.168.56.11:2377', ['192.168.56.11 2377', '192.168.56.11 7946']],
  ['[fd00::1]:2377', ['fd00::1 2377', 'fd00::1 7946']],
]
for (const [seed, asked] of rows) {
  test(`join ${seed}`, t => {
    t.deepEqual(targetsOf([seed]).map(({ host, port }) => `${host} ${port}`), asked)
  })
}

test('what is no place is refused', t => {
  for (const seed of ['a:0', 'a:65536', ':2377', 'a b:x']) {
    t.throws(() => targetsOf([seed]), { code: 'TM_USAGE' }, seed)
  }
})
