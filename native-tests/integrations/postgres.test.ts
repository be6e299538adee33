// PostgreSQL goes through every maintenance procedure and the loss of each file that docs/how-to/back-up.md lists, while a
// client inserts rows. No committed row may be missing, and no second or empty server may start.
import { chmodSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { DEATH_DEADLINE_MS, joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, ROOT, useLab } from '../harness/lab.ts'
import { THIRD_RELEASE, useRelease } from '../harness/release.ts'
import type { Running } from '../harness/running.ts'
import { untilRunning } from '../harness/services.ts'
import { addressOf } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'

/** Unpacked by scripts/setup, unless the machine has it. */
const DATABASES = join(ROOT, 'node_modules', '.databases')
const SERVER = 'usr/lib/postgresql/*/bin/postgres'
const [found = join(DATABASES, SERVER)] = globSync([join(DATABASES, SERVER), `/${SERVER}`])
const BIN = found.replace(DATABASES, '').replace(/\/postgres$/, '')
const STATE = '/var/lib/tapmesh'
const VOLUME = 'shop_data'

/** All hosts see it. */
const SHARED = mkdtempSync(join(tmpdir(), 'tapmesh-postgres-'))
chmodSync(SHARED, 0o777)
t.teardown(() => rmSync(SHARED, { recursive: true, force: true }))
const BACKUP = `${SHARED}/backup.tar.gz`
const EXPORT = `${SHARED}/data.tar`

/** Every process of the server holds the lock. */
const SCRIPT = `set -e
exec 9>>${SHARED}/lock
flock -n 9 || { echo second >>${SHARED}/events; exit 1; }
as='setpriv --reuid=65534 --regid=65534 --clear-groups'
test -s /run/secrets/word
if [ ! -e /mnt/pg/PG_VERSION ]; then
  echo empty >>${SHARED}/events
  install -d -o 65534 -m 700 /mnt/pg
  $as ${BIN}/initdb --no-sync -U postgres -A trust --locale=C /mnt/pg
  echo 'host all all all trust' >>/mnt/pg/pg_hba.conf
  echo 'CREATE TABLE numbers (n int PRIMARY KEY)' | $as ${BIN}/postgres --single -D /mnt/pg postgres
fi
echo start >>${SHARED}/events
exec $as ${BIN}/postgres -D /mnt/pg -h '*' -k '' -c dynamic_shared_memory_type=mmap -c shared_buffers=8MB`
const STACK = JSON.stringify({
  services: {
    db: {
      command: ['sh', '-c', SCRIPT.replaceAll('$', '$$$$')],
      working_dir: '/',
      stop_signal: 'SIGINT',
      ports: ['5432:5432'],
      volumes: ['data:/mnt'],
      secrets: ['word'],
      deploy: { restart_policy: { delay: '1s' }, update_config: { monitor: '0s' } },
    },
  },
  volumes: { data: {} },
  secrets: { word: { external: true } },
})

const timers = { failureDetectionMultiplier: 3, restartSeconds: 600 }
const lab = useLab({
  nodes: 3,
  daemons: false,
  timers,
  needs: { tools: ['flock', 'git', 'setpriv', 'tar'], files: [found], commit: THIRD_RELEASE },
})
const old = new Lab({ nodes: 3, timers, tree: useRelease(lab.lacks === false, 1, THIRD_RELEASE) })

let client: Running
/** The node with the volume. */
let home = ''
let gone = ''
const others = (): string[] => lab.nodes.filter(node => node !== home && node !== gone)
const manager = (): string => others()[0]!

const lines = (): string[] => client.stdout.split('\n').slice(0, -1)
const committed = (): string[] => lines().filter(line => line !== 'connected')
const events = (kind: string): number =>
  readFileSync(`${SHARED}/events`, 'utf8').split('\n').filter(line => line === kind).length
const deploy = (tree: Lab, node: string) =>
  tree.sh(node, `tapmesh stack deploy --detach -c - shop <<'END'\n${STACK}\nEND`)
const untilStopped = (node: string) =>
  until(`the server on ${node} has stopped`,
    async () => await lab.tapmesh(node, 'ps', '-q', `--filter=volume=${VOLUME}`) === '')

const sql = (query: string): Promise<string> =>
  until(query,
    () => lab.out('client', `${BIN}/psql`, '-h', addressOf(home), '-U', 'postgres', '-Atc', query).catch(() => null))

async function untilCommitting(): Promise<void> {
  const before = committed().length
  await until('the client commits rows', () => committed().length > before + 3, DEATH_DEADLINE_MS)
}

/** @param keeps what must not have changed: the server's process, or also the client's connection */
function procedure(name: string, keeps: 'rows' | 'server' | 'connection', body: (t: Test) => Promise<unknown>): void {
  lab.test(name, async t => {
    const [starts, connections] = [events('start'), lines().length - committed().length]
    await body(t)
    await untilRunning(lab, manager(), 'shop_db', 1, DEATH_DEADLINE_MS)
    await untilCommitting()
    const expected = committed()
    const stored = await sql('TABLE numbers')
    const rows = new Set(stored.split('\n'))
    t.same(expected.filter(number => !rows.has(number)), [], `none of ${expected.length} committed rows is missing`)
    t.same([events('second'), events('empty')], [0, 1], 'no second server, and no empty one after the first')
    if (keeps !== 'rows') t.equal(events('start'), starts, 'the same server runs')
    if (keeps === 'connection') t.equal(lines().length - committed().length, connections, 'on the same connection')
  })
}

async function whileStopped(script: string): Promise<void> {
  await untilEqual(lab)
  await lab.daemon(home, 'stop')
  await lab.sh(home, `cd ${STATE} && ${script}`)
  await lab.daemon(home, 'start')
  await untilWhole(lab, lab.nodes, DEATH_DEADLINE_MS)
  await until('the node has the later changes',
    async () => (await lab.run(home, 'test', '-e', `${STATE}/restored`)).code !== 0)
  await untilEqual(lab)
}

async function restartWith(tree: Lab, nodes: readonly string[]): Promise<void> {
  for (const node of nodes) {
    await tree.daemon(node, 'planned-restart')
    await untilWhole(lab)
    await untilEqual(lab)
  }
}

async function stopAndExport(): Promise<void> {
  await lab.tapmesh(manager(), 'service', 'scale', '-d', 'shop_db=0')
  await untilStopped(home)
  await lab.tapmesh(home, 'volume', 'export', '-o', EXPORT, VOLUME)
}

async function importAfterRefusal(t: Test): Promise<void> {
  await lab.tapmesh(manager(), 'service', 'scale', '-d', 'shop_db=1')
  const waiting = await until('the service reports the loss',
    async () =>
      (await lab.client(manager()).serviceTasks('shop_db')).find(({ error }) =>
        /data of volume "shop_data" is missing/.test(error)
      ))
  t.match(waiting, { state: 'pending', error: `is missing on ${home};` })
  await lab.tapmesh(home, 'volume', 'import', VOLUME, EXPORT)
}

async function copyTo(target: string): Promise<void> {
  await untilStopped(home)
  await lab.client(target).importVolume(VOLUME, lab.client(home).exportVolume(VOLUME))
}

lab.test('three managers of release 77db80c0 run the server', async t => {
  if (found.startsWith(DATABASES)) {
    for (const host of [...lab.nodes, 'client']) {
      await lab.sh(host, `cd '${DATABASES}'; mount -t overlay -o lowerdir=usr:/usr overlay /usr`)
    }
  }
  await Promise.all(lab.nodes.map(node => old.daemon(node, 'start')))
  await lab.client('node1').initCluster({ name: 'lab' })
  for (const node of lab.nodes.slice(1)) await joinThrough(lab, 'node1', node, 'manager')
  await untilEqual(lab)
  await lab.client('node1').createSecret({ name: 'word', data: btoa('secret') })
  await deploy(old, 'node1')
  home = (await untilRunning(lab, 'node1', 'shop_db', 1))[0]!.node!.name
  client = lab.start('client', process.execPath, join(import.meta.dirname, 'postgres-client.ts'),
    ...lab.nodes.map(addressOf))
  await untilCommitting()
  t.equal(events('empty'), 1)
})

procedure('upgrade', 'connection', () => restartWith(lab, lab.nodes))

procedure('downgrade, and upgrade again', 'connection', async () => {
  await lab.tapmesh(manager(), 'cluster', 'feature-level', '--max', '3')
  await untilEqual(lab)
  await restartWith(old, [home])
  await untilCommitting()
  await restartWith(lab, [home])
  await lab.tapmesh(manager(), 'cluster', 'feature-level', '--max', 'none')
})

procedure('the switch to majority writes', 'connection', async () => {
  await lab.tapmesh(manager(), 'cluster', 'update', '--on-partition', 'majority')
  await until('all managers vote', async () => (await lab.client(home).cluster())!.voters?.length === 3)
})

procedure('backup', 'connection', async () => {
  for (const node of [...others(), home]) await lab.tapmesh(node, 'backup', BACKUP)
})

procedure('restart, planned and after a crash', 'connection', async () => {
  await restartWith(lab, [home])
  await lab.daemon(home, 'crash-restart')
})

procedure('stack rm and stack deploy', 'rows', async () => {
  await untilEqual(lab)
  await lab.tapmesh(manager(), 'stack', 'rm', 'shop')
  await untilStopped(home)
  await deploy(lab, manager())
})

procedure('restore, from before this task', 'server', async t => {
  t.match((await lab.run(home, 'tapmesh', 'restore', BACKUP)).stderr, /systemctl stop tapmesh/)
  await whileStopped(`tapmesh restore ${BACKUP}`)
})

procedure('restore with tar', 'server', () => whileStopped(`rm -rf identity cluster.db* secrets && tar -xzf ${BACKUP}`))

procedure('backup and restore with tar', 'server', async () => {
  await whileStopped(`tar --ignore-failed-read -czf ${SHARED}/old.tar.gz identity cluster.db* secrets`)
  await whileStopped(`rm -rf identity cluster.db* secrets && tar -xzf ${SHARED}/old.tar.gz`)
})

procedure('loss of cluster.db', 'server', () => whileStopped('rm cluster.db*'))

procedure('loss of secrets/ and images/', 'server', () => whileStopped('rm -rf secrets images'))

procedure('loss of identity/, and a restore', 'server',
  () => whileStopped(`rm -r identity && tapmesh restore ${BACKUP}`))

async function replacedAfter(script: string): Promise<void> {
  const starts = events('start')
  await whileStopped(script)
  await until('the server is replaced', () => events('start') > starts, DEATH_DEADLINE_MS)
}

procedure('loss of state.db', 'rows', () => replacedAfter('rm state.db* state.json'))

procedure('loss of tasks/', 'rows', () => whileStopped('rm -r tasks'))

procedure('loss of state.db and tasks/', 'rows', async () => {
  // The stop signal is lost too. After SIGTERM, PostgreSQL would wait for its client until it is killed, two minutes later.
  client.write('pause\n')
  await sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`)
  await replacedAfter('rm -rf state.db* state.json tasks').finally(() => client.write('resume\n'))
})

procedure('loss of volumes/', 'rows', async t => {
  await stopAndExport()
  await lab.sh(home, `mknod ${STATE}/volumes/${VOLUME}/_data/null c 1 3`)
  t.match((await lab.run(home, 'tapmesh', 'volume', 'export', '-o', EXPORT, VOLUME)).stderr, /null: .* device files/)
  await whileStopped('rm -r volumes')
  await importAfterRefusal(t)
})

procedure('loss of the whole disk', 'rows', async t => {
  await lab.tapmesh(home, 'backup', BACKUP)
  await stopAndExport()
  await whileStopped(`rm -rf ./* && tapmesh restore ${BACKUP}`)
  await importAfterRefusal(t)
})

procedure('loss of identity/, and a new join', 'rows', async () => {
  const { id } = await lab.client(home).node('self')
  await lab.daemon(home, 'stop')
  await lab.sh(home, `rm -r ${STATE}/identity`)
  await lab.daemon(home, 'start')
  await until('the old node is down', async () => {
    const views = await Promise.all(others().map(node => lab.client(node).node(id)))
    return views.every(({ status }) => status === 'Down')
  }, DEATH_DEADLINE_MS)
  await joinThrough(lab, manager(), home, 'manager')
  await untilEqual(lab)
  await lab.tapmesh(manager(), 'node', 'rm', id)
})

procedure('move the volume', 'rows', async () => {
  const [source, target] = [home, manager()]
  await lab.tapmesh(target, 'service', 'scale', '-d', 'shop_db=0')
  await copyTo(target)
  await lab.tapmesh(target, 'service', 'update', '-d', `--constraint-add=node.hostname==${target}`, '--replicas=1',
    'shop_db')
  home = target
  await untilCommitting()
  await lab.tapmesh(source, 'volume', 'rm', VOLUME)
})

procedure('drain and remove its node', 'rows', async t => {
  const [source, target] = [home, manager()]
  const { stderr, stdout } = await lab.run(target, 'tapmesh', 'node', 'update', '--availability=drain', source)
  t.match(stdout + stderr, VOLUME)
  await copyTo(target)
  await lab.tapmesh(target, 'service', 'update', '-d', `--constraint-rm=node.hostname==${source}`,
    `--constraint-add=node.hostname==${target}`, 'shop_db')
  await untilCommitting()
  await untilEqual(lab)
  await lab.tapmesh(source, 'leave', '--force')
  home = target
  gone = source
})
