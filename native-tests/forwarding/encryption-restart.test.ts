// Encrypted networks across restarts: the keys stay, traffic needs no control plane, and replays are still dropped.
import type { Test } from 'tap'
import { EXPERIMENT, sendDatagrams } from '../harness/frames.ts'
import { useLab } from '../harness/lab.ts'
import { tcpdump, TUNNELLED } from '../harness/tcpdump.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { B, checkStreams, NODE2, recorded, recordedAgain, setUp, untilDropped, URL, VNI } from './encrypted-network.ts'

const FILES = '/run/tapmesh/forwarding'
/** Ethernet, IPv4, UDP and VXLAN. */
const NONCE_AT = 50

const lab = useLab({ nodes: 3, peers: 'none', timers: { restartSeconds: 600 },
  needs: { tools: ['ping', 'curl', 'tcpdump', 'perl'], rawSocket: true } })

/** A frame from task a to task b, and the datagrams with it that node2 has accepted. */
let inner = ''
const datagrams: Buffer[] = []
const spis = () => new Set(datagrams.map(datagram => datagram.readUInt32BE(8)))

async function keyDrops(node: string): Promise<number> {
  return await lab.drops(node, 'sealed_no_key') + await lab.drops(node, 'sealed_unknown_key')
}

async function record(): Promise<void> {
  const inside = await tcpdump(lab, 'node2/b', 'eth0', `ether proto 0x${EXPERIMENT}`)
  datagrams.push(await recordedAgain(lab, inner))
  await inside.atLeast(1)
  await inside.stop()
}

/** Sends them again until all are counted as dropped, then sends a new frame. */
async function checkReplays(t: Test, reason: RegExp): Promise<void> {
  await untilReached(lab, 'node1/a', B)
  const inside = await tcpdump(lab, 'node2/b', 'eth0', `ether proto 0x${EXPERIMENT}`)
  await untilDropped(lab, reason, 'node1', datagrams)
  await record()
  await inside.atLeast(1)
  await inside.stop()
  t.equal(inside.frames().length, 1, 'only the new frame arrives')
}

lab.test('a cluster with encrypted networks', async t => {
  await setUp(lab)
  const inside = await tcpdump(lab, 'node2/b', 'eth0', `ether proto 0x${EXPERIMENT}`)
  inner = (await recorded(lab)).inner
  await inside.atLeast(1)
  await inside.stop()
  t.equal(await lab.sh('node2', `stat -c%a ${FILES} ${FILES}/encryption-*`), '700\n600\n600\n')
})

lab.test('after a planned restart and a kill, keys stay, nonces are new, and replays are dropped', async t => {
  const sent = await tcpdump(lab, 'node1', 'eth1', `src ${NODE2} and ${TUNNELLED} and udp[12:4] >> 8 = ${VNI}`)
  await untilReached(lab, 'node1/a', B)
  const before = await keyDrops('node1')
  const pings = lab.start('node1/a', 'ping', '-q', '-i', '0.02', B)
  await record()
  await lab.daemon('node2', 'hand-over')
  await untilReached(lab, 'node1/a', B)
  // The standby alone forwards now.
  const inside = await tcpdump(lab, 'node2/b', 'eth0', `ether proto 0x${EXPERIMENT}`)
  await sendDatagrams(lab, 'node1', NODE2, datagrams[0].toString('hex'))
  await record()
  await lab.daemon('node2', 'start')
  await inside.atLeast(1)
  await inside.stop()
  t.equal(inside.frames().length, 1, 'the standby delivers only the new frame')
  await checkReplays(t, /sealed_replayed/)
  t.equal(await keyDrops('node2'), 0, 'the keys are there from the first packet after a planned restart')
  await lab.daemon('node2', 'crash-restart')
  await checkReplays(t, /sealed_replayed/)
  t.same([await keyDrops('node1'), await keyDrops('node2')], [before, 0], 'and after a kill, and on the peer')
  await pings.stop()
  await sent.atLeast(4)
  await sent.stop()
  const nonces = sent.frames().map(frame => frame.toString('hex', NONCE_AT, NONCE_AT + 12))
  t.equal(new Set(nonces).size, nonces.length, 'no nonce repeats')
  t.same([spis().size, new Set(nonces.map(nonce => nonce.slice(0, 8))).size], [1, 1], 'one key in each direction')
  await checkStreams(t, lab, 'node1/a', URL, 1_000_000)
})

lab.test('an old copy of the files is discarded', async t => {
  await lab.sh('node2', `mkdir /run/old; cp -a ${FILES}/encryption-* /run/old`)
  await record()
  await lab.daemon('node2', 'kill')
  await lab.sh('node2', `cp -a /run/old/* ${FILES}`)
  await lab.daemon('node2', 'start')
  await checkReplays(t, /sealed_unknown_key/)
  t.match(await lab.log('node2'), /encryption-ledger was copied or modified/)
  t.equal(spis().size, 2)
})

lab.test('the keys are removed when the node leaves', async t => {
  for (const task of ['b', 'd', 'f']) await lab.tapmesh('node2', 'rm', '-f', task)
  await lab.client('node2').leaveCluster()
  const files = () => lab.out('node2', 'ls', FILES)
  await until('the keys are gone', async () => !(await files()).includes('encryption-keys'))
  t.match(await files(), 'encryption-ledger')
})
