// The message for a service whose program no node has, in a cluster of only this host.
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, TABLE_NODE } from '../../store/records/shapes.ts'
import { missingProgram } from './programs.ts'

/** node2 cannot be queried, because it is not really in a cluster. */
function linkWith(...nodes: number[]): ClusterLink {
  const records = new ClusterRecords()
  for (const n of nodes) {
    records.apply({ table: TABLE_NODE, key: `n${n}/self`, hidden: false, stamp: 1n, writer: `n${n}`,
      value: encodeRow({ name: `node${n}`, role: 'manager', version: '0.1.0', address: '127.0.0.1',
        port: 4789, meshPort: 1, joinedAt: '', remoteChecksum: false, labels: {} }) })
  }
  const rpc = { node: () => Promise.reject(new Error('unreachable')) }
  return { nodeId: 'n1', records, rpc } as unknown as ClusterLink
}

async function said(command: string[], change: object = {}, nodes = [1]) {
  const spec = specOf('web', 1)
  return missingProgram({ task: { ...spec.task, command, ...change } }, linkWith(...nodes))
}

const folder = mkdtempSync(join(tmpdir(), 'tapmesh-programs-'))
symlinkSync('/bin/sleep', join(folder, 'nginx'))
test.after.always(() => rmSync(folder, { recursive: true }))

const HINT = '; to run an image, omit the "--" before its name or specify --image'
const rows: [what: string, asked: Parameters<typeof said>, answer: string | null][] = [
  ['a program', [['sleep', '9']], null],
  ['a path', [['/bin/sh']], null],
  ['an image with a tag', [['nginx:latest']], `executable "nginx:latest" not found on any node${HINT}`],
  ['what may be an image', [['no-such-mongo']], `executable "no-such-mongo" not found on any node${HINT}`],
  ['the same, where another node cannot say', [['no-such-mongo'], {}, [1, 2]], null],
  ['what can be no image', [['/no/such'], { workdir: '/srv' }], 'executable "/no/such" not found on any node'],
  ['a file system without it', [['sh'], { runtime: 'crun', rootfs: '/no/root' }],
    'executable "sh" not found in /no/root on any node'],
  ['a PATH that leads to it', [['nginx'], { env: [`PATH=${folder}`] }], null],
  ['a PATH that does not lead to it', [['sleep'], { env: ['PATH=/no/such'] }],
    `executable "sleep" not found on any node${HINT}`],
  ['a PATH that is another one for each task', [['sleep'], { env: ['PATH=/{{.Task.Slot}}'] }], null],
  ['no node that fits', [['no-such-mongo'], { constraints: ['node.role==worker'] }], null],
]
for (const [what, asked, answer] of rows) {
  test(`the program of a service: ${what}`, async t => t.is(await said(...asked), answer))
}
