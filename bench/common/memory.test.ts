import test from 'ava'
import { proportionalMemory } from './memory.ts'

const mapping = (file, rss, pss, anonymous) =>
  `7f00-7fff rw-p 00000000 ${file}\nRss:  ${rss} kB\nPss:  ${pss} kB\nPss_Dirty:  1 kB\nAnonymous:  ${anonymous} kB\n`

test('private pages add up, and a file counts once however many other processes share it', t => {
  const [node, heap] = ['fe:00 12   /bin/node', '00:00 0 ']
  const daemon = mapping(node, 400, 40, 0) + mapping(node, 30, 21, 20) + mapping(heap, 1000, 1000, 1000)
  const keeper = mapping(node, 300, 30, 0) + mapping(node, 5, 5, 5) + mapping(heap, 100, 100, 100)
  t.deepEqual(proportionalMemory([daemon]), { privateBytes: 1020 * 1024, fileBytes: 410 * 1024 })
  t.deepEqual(proportionalMemory([daemon, keeper]), { privateBytes: 1125 * 1024, fileBytes: 410 * 1024 })
})

test('a table in a shared file is private memory, because the kernel cannot reclaim it', t => {
  const table = mapping('00:1a 7   /run/tapmesh/flows', 64, 64, 0).replace('rw-p', 'rw-s')
  t.deepEqual(proportionalMemory([table]), { privateBytes: 64 * 1024, fileBytes: 0 })
})

test('a process that has exited counts as nothing', t => {
  t.deepEqual(proportionalMemory(['']), { privateBytes: 0, fileBytes: 0 })
})
