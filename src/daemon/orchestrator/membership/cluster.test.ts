// Node updates by managers, over in-memory tables.
import test from 'ava'
import { ConflictError } from '../../../base/errors.ts'
import { TABLE_NODE_SPEC } from '../../../cluster/services/rows.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, TABLE_NODE } from '../../store/records/shapes.ts'
import type { ClusterLife } from './life.ts'
import { planNodeUpdate } from './node-decisions.ts'
import { nodeViews } from './show.ts'

/** Provides the view of node 2, and a function that updates it as a manager does. */
function nodeBench() {
  const records = new ClusterRecords()
  for (const n of [1, 2]) {
    records.apply({ table: TABLE_NODE, key: `n${n}/self`, hidden: false, stamp: 1n, writer: 'n1',
      value: encodeRow({ name: `node${n}`, role: 'worker', version: '', port: 4789,
        address: `192.168.56.1${n}`, meshPort: 7946, joinedAt: '', remoteChecksum: false,
        labels: { own: 'x' } }) })
  }
  const life = {
    records,
    write: (writes: readonly Write[]) => {
      for (const write of writes) {
        records.apply({ ...write, hidden: false, stamp: 2n, writer: 'n1' })
      }
    },
  } as unknown as ClusterLife
  const view = () => nodeViews({ records, nodeId: 'n2', epoch: 1, members: [], restarts: new Map() })[1]!
  return { records, view, update: (change: Parameters<typeof planNodeUpdate>[3]) =>
    life.write(planNodeUpdate(life, [view()], view(), change).writes) }
}

test('what managers set for a node is shown beside what it reports itself', t => {
  const { records, update, view } = nodeBench()
  t.like(view(), { availability: 'Active', labels: { own: 'x' } })
  update({ availability: 'drain', labelsAdd: { zone: 'a', own: 'y' } })
  t.like(view(), { availability: 'Drain', labels: { own: 'y', zone: 'a' } })
  update({ labelsAdd: { disk: '' }, labelsRemove: ['own', 'none'] })
  t.like(records.nodeSpecs.get('n2'), { availability: 'drain', labels: { zone: 'a', disk: '' } })
  t.like(view(), { labels: { own: 'x', zone: 'a', disk: '' } })
  update({ availability: 'active', role: 'worker' })
  t.is(view().availability, 'Active')
})

test('another role for an older release is refused before anything is written', t => {
  const { records, update } = nodeBench()
  t.throws(() => update({ role: 'manager', availability: 'drain' }), {
    instanceOf: ConflictError, message: /^changing the role of node node2 needs feature level 3.* node1, node2$/,
  })
  t.false(records.nodeSpecs.has('n2'))
  t.is(TABLE_NODE_SPEC, 'node-spec')
})
