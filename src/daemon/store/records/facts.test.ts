// Facts out of records: what the machines of services write again must be rows and nothing else.
import test from 'ava'
import { TABLE_ROLLOUT, TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { ClusterRecords } from './records.ts'
import { encodeRow } from './shapes.ts'

test('rows of services and rollouts come as they were written', t => {
  const records = new ClusterRecords()
  const put = (table: string, row: object) => records.apply({ table, key: 'web', hidden: false,
    stamp: 7n, writer: 'n1', value: encodeRow({ ...row }) })
  const rollout = { generation: 2, state: 'updating', slots: ['1'], startedAt: 1, finishedAt: null,
    message: '' }
  const service = { spec: specOf('web', 2), version: 2, generation: 2, createdAt: 1, updatedAt: 1 }
  put(TABLE_ROLLOUT, rollout)
  put(TABLE_SERVICE, service)
  const { facts } = records
  t.deepEqual(JSON.parse(JSON.stringify(facts.rollouts.get('web'))), rollout)
  const spec = { ...service.spec, task: { ...service.spec.task, identity: { level: 1 } } }
  t.deepEqual(JSON.parse(JSON.stringify(facts.rows.get('web'))), { ...service, spec })
})
