// Names resolve throughout a planned restart. No client retries, and upstream servers are slow, so that queries are
// pending at each handover.
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { sized } from '../../src/base/sizes.test-kit.ts'
import { untilWhole } from '../harness/cluster.ts'
import { deployNetwork, untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'
import { deployStable } from '../networking/converged.ts'
import { DnsLab, INET, PATIENT } from '../networking/dns-lab.ts'
import { OUTSIDE_ADDRESS, OUTSIDE_NAME } from '../networking/name-server.ts'
import type { Lookup } from './lookup-client.ts'

/** Longer than a resolver drains its pending queries. */
const RESTART_MS = sized(6000, 30_000)
const UPSTREAM_DELAY_MS = '200'
const PORT = 7000
const TASK_SERVER = '127.0.0.11'
/** A daemon reads this file late in its start. A FIFO in its place blocks the main thread until the test opens it. */
const READ_AT_START = '/run/tapmesh/connections.json'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: { restartSeconds: 600 },
  needs: { tools: ['busybox', 'dig'] } })
const names = new DnsLab(lab)
const clients: { running: Running; lookups: readonly Lookup[] }[] = []
let vip = ''

function startClient(where: string, server: string, wanted: readonly Omit<Lookup, 'label' | 'protocol' | 'server'>[]) {
  const lookups = wanted.flatMap(one =>
    (['udp', 'tcp'] as const).map(protocol => ({ ...one, server, protocol, label: `${where} ${one.name} ${protocol}` }))
  )
  const running = lab.start(where, process.execPath, join(import.meta.dirname, 'lookup-client.ts'),
    JSON.stringify(lookups))
  clients.push({ running, lookups })
}

/**
 * Waits until every loop has completed a lookup that started after this call.
 * @throws if a lookup has failed
 */
async function untilAllResolve(when: string): Promise<void> {
  for (const { running } of clients) running.stdout = ''
  for (const { lookups, running } of clients) {
    for (const { label } of lookups) {
      await until(`${label} resolves ${when}`, () => running.stderr !== '' || running.stdout.split(label).length > 2)
      if (running.stderr !== '') throw new Error(`a lookup failed ${when}: ${running.stderr}`)
    }
  }
}

const untilNoStandby = () => until('the standby exits', async () => (await lab.standbys('node1')).length === 0)

lab.test('clients resolve cluster names and outside names', async t => {
  const node = lab.client('node1')
  await names.startNameServer('inet', INET, OUTSIDE_NAME, UPSTREAM_DELAY_MS)
  await deployNetwork(lab, 'net')
  await node.createNetwork({ name: 'closed', internal: true })
  await node.exposeNetwork('net')
  await deployStable(lab, {
    name: 'echo',
    networks: [{ network: 'net' }],
    constraints: ['node.hostname==node2'],
    command: ['busybox', 'nc', '-ll', '-p', String(PORT), '-e', 'cat'],
  }, PORT)
  await lab.bareTask('node1', 'server', 'net')
  const server = (await lab.task('node1', 'server')).endpoints[0]!.address
  await names.startNameServer('node1/server', server, 'own.example', UPSTREAM_DELAY_MS)
  await lab.bareTask('node1', 'plain', 'net', { dnsSearch: [OUTSIDE_NAME] })
  await lab.bareTask('node1', 'custom', 'net', { dns: [server] })
  await lab.bareTask('node1', 'isolated', 'closed')
  vip = await untilBalanced(lab, 'echo', 'net', 1)

  const outside = `*.${OUTSIDE_NAME}`
  startClient('node1/plain', TASK_SERVER, [
    { name: 'echo', expected: vip, port: PORT },
    { name: outside, expected: OUTSIDE_ADDRESS },
  ])
  startClient('node1/custom', TASK_SERVER, [{ name: '*.own.example', expected: OUTSIDE_ADDRESS }])
  startClient('node1/isolated', TASK_SERVER, [{ name: outside, expected: 'NXDOMAIN' }])
  startClient('node1', '127.0.0.13', [{ name: 'echo', expected: vip }, { name: outside, expected: 'REFUSED' }])
  await t.resolves(untilAllResolve('before the restart'))
})

lab.test('the standby serves DNS while there is no daemon', async t => {
  await lab.daemon('node1', 'hand-over')
  await untilAllResolve('after the handover')
  const dig = (...words: string[]) => lab.out('node1/plain', 'dig', `@${TASK_SERVER}`, ...PATIENT, ...words)
  t.match(await dig('echo', 'AAAA', `echo.${OUTSIDE_NAME}`, 'A'), /NOERROR.*NXDOMAIN/s, 'no search domain is tried')
  await pause(RESTART_MS)
  await untilAllResolve('at the end of the pause')
})

lab.test('the standby serves DNS until a daemon that starts slowly is ready', async t => {
  await lab.out('node1', 'mkfifo', READ_AT_START)
  const started = lab.daemon('node1', 'start')
  // Opening returns when the daemon has opened the other end. It then reads until this end is closed.
  const writer = lab.start('node1', 'sh', '-c', `exec 3>${READ_AT_START}; echo blocked; read line`)
  await until('the daemon is blocked', () => writer.stdout.includes('blocked'))
  t.match(await lab.log('node1'), /"from":"standby"/)
  await untilAllResolve('while the daemon starts')
  writer.write('\n')
  await started
  await untilNoStandby()
  await untilAllResolve('after the start')
  await lab.bareTask('node1', 'late', 'net')
  t.match(await lab.out('node1/plain', 'dig', `@${TASK_SERVER}`, ...PATIENT, 'late'), /NOERROR/, 'a new name')
  t.notMatch(await lab.log('node1'), /DNS queries may wait|failed to pass DNS/)
})

lab.test('a daemon that fails during its start passes the names on to another standby', async t => {
  await untilWhole(lab)
  await lab.daemon('node1', 'hand-over')
  const [first] = await lab.standbys('node1')
  // The gossip port is opened after the takeover, and before the tasks are adopted.
  const rival = lab.start('node1', process.execPath, '-e',
    "net.createServer().listen(7946, () => console.log('ready'))")
  await until('the gossip port is taken', () => rival.stdout.includes('ready'))
  await t.rejects(lab.daemon('node1', 'start'), /cannot listen for gossip/)
  await rival.stop()
  await until('the first standby exits', async () => !(await lab.standbys('node1')).includes(first!))
  await untilAllResolve('after the failed start')
  await lab.daemon('node1', 'start')
  await untilNoStandby()
  await untilAllResolve('after the next start')
})
