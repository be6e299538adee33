// The size of a report about a lost change. resolver.test.ts has when one is written.
import test from 'ava'
import { TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { VALUE_OCTETS_MAX } from '../../../cluster/tables/rows.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { LOST_FIELDS_MAX } from '../../store/records/shapes.ts'
import { lostChangeOf, reportWrite } from './lost-changes.ts'

test('a report fits into a row, whatever characters the keys of the changed labels have', t => {
  const place = { table: TABLE_SERVICE, key: 'web' }
  const version = { object: {}, history: { edited: ['n1', 1] }, row: { ...place, stamp: { node: 'n1' } } }
  const kind = { noun: 'service', name: () => 'x'.repeat(63) }
  for (const character of ['\u0001', '\ud83d', '語']) {
    const fields = Array.from({ length: LOST_FIELDS_MAX }, (_, index) => `labels.${index}${character.repeat(64)}`)
    const lost = lostChangeOf(kind, { fields, loser: version, winner: version }, new ClusterRecords())
    t.is(new Set(lost.fields).size, LOST_FIELDS_MAX)
    t.true(reportWrite(place, lost).value!.length <= VALUE_OCTETS_MAX)
  }
})
