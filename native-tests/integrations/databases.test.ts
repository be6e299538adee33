// Databases whose members are the tasks of one service. Each member keeps its files and its name, and an update
// continues only when the previous member has recovered, so no acknowledged write is lost.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { ServiceTaskView } from '../../src/daemon/orchestrator/services/views.ts'
import { differences, EXAMPLE_DIRECTORY, ExampleRunner, examplesOf } from '../harness/examples.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { liveTasksOf, placeOf, untilLed } from '../harness/services.ts'
import { until, within } from '../harness/wait.ts'
import { underWrites, type Writes } from './write-load.ts'

const UPDATES = 3
const SETTLED_MS = 480_000
/** Installed by scripts/setup. */
const DATABASES = join(ROOT, 'node_modules', '.databases')
const PAGE = 'docs/how-to/databases.md'

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['useradd', 'getent'], files: [DATABASES] } })

/** Runs `tapmesh service …`, which returns when the service has converged. */
async function settle(...words: string[]): Promise<void> {
  const running = lab.start('node1', 'tapmesh', 'service', ...words)
  const code = await within(`service ${words[0]}`, running.ended, SETTLED_MS)
  if (code !== 0) throw new Error(`service ${words[0]}: exit ${code}: ${running.stdout}${running.stderr}`)
}

/** What a command prints in the network namespace of each member. */
async function inMembers(service: string, ...command: string[]): Promise<string[]> {
  const tasks = await liveTasksOf(lab, 'node1', service)
  return Promise.all(tasks.map(async task => (await lab.out(await placeOf(lab, task), ...command)).trim()))
}

/** Runs the command of the guide that contains `text`. */
async function follow(t: Test, text: string, host = 'node1'): Promise<void> {
  const example = examplesOf(readFileSync(join(ROOT, PAGE), 'utf8')).find(({ command }) => command.includes(text))!
  t.same(differences(example.output, await new ExampleRunner(lab).run({ ...example, host })), [], text)
}

const told = ({ acknowledged, faults }: Writes): string =>
  `${acknowledged} writes, ${faults.length} connections broke off: ${[...new Set(faults)].join('; ')}`

lab.test('the hosts have the databases, as if they were installed there', async () => {
  for (const host of [...lab.nodes, 'client']) {
    await lab.sh(host, `cd '${DATABASES}'; mount -t overlay -o lowerdir=usr:/usr overlay /usr
      useradd -r mysql; mkdir -p /var/lib/mysql /var/lib/etcd`)
  }
  await lab.client('node1').createNetwork({ name: 'storage' })
})

/** A member that had to wait too long for the first one has left a failed task in the history. */
const ENDED = new Set(['shutdown', 'failed', 'complete', 'rejected'])
const SQL = ['mariadb', '--no-defaults', '-h', '127.0.0.1', '-u', 'root', '-N', '-e']

lab.test('Galera: updated during writes through a published port', async t => {
  for (const node of lab.nodes) await follow(t, 'cat > galera.sh', node)
  // A donor, which is sending its data to another member, also counts as healthy.
  const health = `${SQL.join(' ')} "SHOW STATUS WHERE Variable_name IN ('wsrep_local_state_comment',
    'wsrep_ready')" | tr '\\n\\t' '  ' | grep -E '(Synced|Donor/Desynced) wsrep_ready ON'`
  await settle('create', '--name', 'galera', '--network', 'storage', '--replicas', '3', '-p', '3306:3306',
    '--hostname', 'galera-{{.Task.Slot}}', '--mount', 'source=galera-{{.Task.Slot}},target=/var/lib/mysql',
    '--update-order', 'stop-first', '--update-monitor', '500ms', '--stop-grace-period', '1m',
    '--health-cmd', health, '--health-interval', '1s', '--health-timeout', '1m', '--health-retries', '10',
    '--health-start-period', '5m', '--', 'sh', join(EXAMPLE_DIRECTORY, 'galera.sh'))
  await inMembers('galera', ...SQL, `CREATE DATABASE IF NOT EXISTS test;
    CREATE TABLE IF NOT EXISTS test.numbers (n INT PRIMARY KEY, members INT);
    CREATE USER IF NOT EXISTS writer; GRANT ALL ON test.* TO writer`)
  await untilLed(lab, 'galera', 3)
  const nodes = lab.nodes.map((_, n) => `192.168.56.${11 + n}`)
  const writes = await underWrites(lab, ['client'], 'galera', nodes, async () => {
    for (let n = 0; n < UPDATES; n++) {
      await settle('update', '--force', 'galera')
      t.same(await inMembers('galera', ...SQL, "SHOW STATUS LIKE 'wsrep_cluster_size'"),
        Array.from({ length: 3 }, () => 'wsrep_cluster_size\t3'), 'all members are back')
    }
  })
  t.comment(told(writes))
  t.same(writes.refusals.filter(fault => /not yet prepared|refused/.test(fault)), [],
    'nobody was led to a member that was not ready')
  const all = Array.from({ length: 3 }, () => `${writes.acknowledged}\t${writes.acknowledged - 1}\t2`)
  const stored = () => inMembers('galera', ...SQL,
    'SET wsrep_sync_wait = 1; SELECT COUNT(*), MAX(n), MIN(members) FROM test.numbers')
  t.same(await stored(), all, 'each has all that was acknowledged, and never were two away')
  // Stop them one at a time: the last member to stop knows that it has all data, and bootstraps the cluster later. If
  // all three stop at once, none does.
  for (const left of [2, 1, 0]) {
    await settle('scale', `galera=${left}`)
    await until(`${left} are left`, async () => (await lab.api<ServiceTaskView[]>('node1', 'services/galera/tasks'))
      .filter(({ state }) => !ENDED.has(state)).length === left, SETTLED_MS)
  }
  await settle('scale', 'galera=3')
  t.same(await stored(), all, 'also when all were stopped')
  await lab.client('node1').removeService('galera')
})

lab.test(`etcd, as in ${PAGE}: updated during writes through its service name`, async t => {
  await follow(t, 'cat > etcd.yml')
  await follow(t, 'stack deploy -c etcd.yml')
  await lab.runTask('node1', 'writer', 'kv_default', 'sleep', '100000')
  const writes = await underWrites(lab, ['node1', 'tapmesh', 'exec', 'writer', '--'], 'etcd', ['etcd'], async () => {
    for (let n = 0; n < UPDATES; n++) await settle('update', '--force', '--update-monitor', '500ms', 'kv_etcd')
  })
  t.comment(told(writes))
  await until('each member has all that was acknowledged', async () => {
    const keys = await inMembers('kv_etcd', 'etcdctl', 'get', 'n/', '--prefix', '--keys-only', '--consistency=s',
      '--dial-timeout=60s', '--command-timeout=60s')
    return keys.length === 3 && keys.every(text => text.match(/^n\//gm)?.length === writes.acknowledged)
  })
})
