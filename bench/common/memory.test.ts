import test from 'ava'
import { proportionalBytes } from './memory.ts'

const mapping = (file, rss, pss, anonymous) =>
  `7f00-7fff rw-p 00000000 ${file}\nRss:  ${rss} kB\nPss:  ${pss} kB\nPss_Dirty:  1 kB\nAnonymous:  ${anonymous} kB\n`

test('private pages add up, and a file counts once however many other processes share it', t => {
  const [node, heap] = ['fe:00 12   /bin/node', '00:00 0 ']
  const daemon = mapping(node, 400, 40, 0) + mapping(node, 30, 21, 20) + mapping(heap, 1000, 1000, 1000)
  const keeper = mapping(node, 300, 30, 0) + mapping(node, 5, 5, 5) + mapping(heap, 100, 100, 100)
  t.is(proportionalBytes([daemon]), 1430 * 1024)
  t.is(proportionalBytes([daemon, keeper]), 1535 * 1024)
})

test('a process that has exited counts as nothing', t => {
  t.is(proportionalBytes(['']), 0)
})
