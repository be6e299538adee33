// A report is an archive that tar(1) unpacks, and the size of each file is bounded.
import { execFileSync } from 'node:child_process'
import test from 'ava'
import { cut, reportArchive } from './report-archive.ts'

test('what tar unpacks', async t => {
  const archive = await reportArchive({ 'findings.txt': 'none\n', 'node1/log.txt': 'one\n', 'node1/status.json': '{}\n' })
  const tar = (...words: string[]): string => execFileSync('tar', words, { input: archive, encoding: 'utf8' })
  t.deepEqual(tar('tz').trimEnd().split('\n'), ['tapmesh-report', 'tapmesh-report/node1', 'tapmesh-report/README.txt',
    'tapmesh-report/findings.txt', 'tapmesh-report/node1/log.txt', 'tapmesh-report/node1/status.json'])
  t.is(tar('xzO', 'tapmesh-report/node1/log.txt'), 'one\n')
})

test('a long text keeps its start, or its end', t => {
  t.is(cut('abc', 3), 'abc')
  t.is(cut('abcd', 3), 'abc\n[1 characters truncated]\n')
  t.is(cut('abcd', 3, true), '[1 characters truncated]\nbcd')
})
