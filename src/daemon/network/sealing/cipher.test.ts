// A node whose OpenSSL has no AES-OCB stays out of encrypted networks.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { createIdentity } from '../../../cluster/identity/files.ts'
import { makeCluster, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { hasCipher, OWN_LABELS } from '../../../cluster/features/node-labels.ts'
import { Disk } from '../../store/disk.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, TABLE_NETWORK } from '../../store/records/shapes.ts'
import { NO_CIPHER, ownLabels, probeCipher, sealingObstacle } from './cipher.ts'
import { NetworkKeys } from './network-keys.ts'
import { SealingStore } from '../../../overlay/workers/sealing-store.ts'

test('the probe finds the cipher, except in FIPS mode', t => {
  t.true(probeCipher())
  const script = `import { setFips } from 'node:crypto'
    import { probeCipher } from '${import.meta.resolve('./cipher.ts')}'
    setFips(true)
    console.log(String(probeCipher()))`
  t.is(execFileSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' }), 'false\n')
})

test('without the cipher the label is withdrawn, and the others stay', t => {
  t.deepEqual(ownLabels(true), OWN_LABELS)
  const labels = ownLabels(false)
  t.deepEqual([hasCipher(labels), labels['tapmesh.packet-marks']], [false, '1'])
  t.deepEqual([OWN_LABELS, labels, {}].map(sealingObstacle),
    [null, NO_CIPHER, 'its tapmesh version does not support encrypted networks; upgrade it'])
})

test('without the cipher a node holds no key, not even a saved one, and refuses tasks with the reason', async t => {
  const identity = await makeCluster()
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-cipher-'))
  t.teardown(() => rmSync(state, { recursive: true }))
  await createIdentity(state, identity)
  const records = new ClusterRecords()
  records.apply({ table: TABLE_NETWORK, key: 'id', hidden: false, stamp: 1n, writer: '', value: encodeRow({ sealed: {
    name: 'private', subnet: '10.0.1.0/24', gateway: '10.0.1.1', vni: 4097, mtu: null, labels: {}, createdAt: '' } }) })
  const parts = { config: { paths: { state } }, log: pino({ level: 'silent' }),
    state: { disk: new Disk(), unsaved: new Map(), networks: new Map() },
    plane: { publisher: { publishKeys() {} }, tunnel: { sockets: { senders: [0] } },
      datapath: { workers: 1, sealing: new SealingStore({ directory: null }) } } }
  const start = (hasCipher: boolean) => {
    const keys = new NetworkKeys(withLoops({ ...parts, clock: new FakeClock(NOW_MS), version: '' }),
      { identity, records, nodeId: 'n1' }, hasCipher)
    const [row] = keys.serve(new Set(['id'])).values()
    keys.close()
    return { keys, row }
  }
  t.is(start(true).row?.keys.length, 1)
  await parts.state.disk.settled()
  const { keys, row } = start(false)
  t.like(row, { keys: [], fault: NO_CIPHER })
  t.is(keys.view('id').state, 'no-key')
  await t.throwsAsync(keys.awaitKey('id'),
    { message: /^node-1 has no key for .*"private": its OpenSSL does not provide AES-OCB/ })
})
