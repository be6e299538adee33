// The benchmark of a volume's removal runs, with few files. It may miss its targets here.
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'

/** It may wait for another benchmark. */
const TIMEOUT_MS = 20 * 60_000

t.test('bench/daemon removal reports its three targets', { skip: lacking({}) }, async t => {
  const { stdout, stderr } = await exec([join(ROOT, 'bench', 'daemon'), '--scale', '0.005', 'removal'], TIMEOUT_MS)
  t.equal(stdout.match(/^ {2}(?:ok|MISSED) .*: -?\d\S* \(at most \d+\)$/gm)?.length, 3, 'each has a figure', { stdout,
    stderr })
})
