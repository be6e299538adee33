// PostgreSQL on the kernel's NFS server moves in a drain and after the removal of a dead node, while a client inserts
// rows. No committed row may be missing, and no second server may start. The data is in a volume with driver options,
// and the write-ahead log in an external one.
import { globSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { ServiceTaskView, TaskView, TokenView } from '../../src/api/client.ts'
import type { ClusterInit, ClusterJoin, NodeUpdate, VolumeCreate } from '../../src/api/schema/schema.ts'
import type { ServiceCreate } from '../../src/api/schema/service.ts'
import { ROOT } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'
import { Guest } from './guest.ts'
import { NODES, PackageLab } from './package-lab.ts'

/** Both are unpacked by `scripts/setup --full`; PostgreSQL only if the machine does not have it. */
const NFS = join(ROOT, 'node_modules', '.nfs')
const DATABASES = join(ROOT, 'node_modules', '.databases')
const SERVER = 'usr/lib/postgresql/*/bin/postgres'
const [POSTGRES = join(DATABASES, SERVER)] = globSync([join(DATABASES, SERVER), `/${SERVER}`])
const BIN = join(POSTGRES, '..')
const LIBRARIES = `export LD_LIBRARY_PATH=${[NFS, DATABASES].map(root => `${root}/usr/lib/x86_64-linux-gnu`).join(':')}`
const UNPRIVILEGED = 'setpriv --reuid=65534 --regid=65534 --clear-groups'
const PSQL = `${BIN}/psql 'host=node1 user=postgres sslmode=disable gssencmode=disable' -XAtq`

/** All hosts see it. Only the NFS server, on the host "client", touches export/ directly. */
const SHARED = '/tmp/nfs'
/** The server keeps the open files and delegations of a dead client for this long. The default is 90. */
const LEASE_SECONDS = 15
const volumeOptions = (path: string) => ({ type: 'nfs', device: `:/${path}`, o: 'addr=192.168.56.1,nfsvers=4.2,hard' })

/**
 * The lock is not on NFS, so it also detects a server that is cut off. As a POSIX lock it belongs to the postmaster
 * alone: a killed backend never exits while it has unwritten data for an unreachable NFS server.
 */
const START = `import fcntl, os, sys
def record(event):
    with open('${SHARED}/events', 'a') as events: print(event, os.environ['NODE'], file=events)
lock = os.open('${SHARED}/lock', os.O_WRONLY | os.O_CREAT)
os.set_inheritable(lock, True)
try: fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
except OSError:
    record('second')
    sys.exit(1)
record('start')
os.execvp(sys.argv[1], sys.argv[1:])`

const DATABASE: ServiceCreate = {
  name: 'db',
  // The hosts of a lab share their System V memory, in which PostgreSQL would see the processes of another node.
  command: ['sh', '-c', `${LIBRARIES}; exec unshare --ipc python3 -IS ${SHARED}/start.py ${UNPRIVILEGED} ${POSTGRES} \
    -D /mnt -h '*' -k '' -c dynamic_shared_memory_type=sysv -c shared_buffers=8MB -c recovery_init_sync_method=syncfs`],
  env: ['NODE={{.Node.Hostname}}'],
  workdir: '/',
  stopSignal: 'SIGINT',
  onNodeLoss: 'wait',
  ports: [{ published: 5432, target: 5432 }],
  mounts: [{ source: 'data', target: '/mnt', driverOptions: volumeOptions('data') }, { source: 'wal', target: '/srv' }],
}

const skip = lacking({ files: [POSTGRES, `${NFS}/usr/sbin/rpc.nfsd`] })
if (skip === false) await testFailover()
else void t.test('PostgreSQL on NFS', { skip }, async () => {})

async function testFailover(): Promise<void> {
  const guest = await Guest.boot('6.1')
  const lab = new PackageLab(guest)
  t.teardown(() => lab.keepLogs().finally(() => guest.stop()))
  /** Each step needs the ones before it. */
  const step = (name: string, body: (child: Test) => Promise<void>): void =>
    void t.test(name, async child => {
      if (t.passing()) await body(child)
      else child.fail('not run, because an earlier step failed', { diagnostic: false })
    })
  const linesOf = async (file: string): Promise<string[]> => (await guest.out('cat', `${SHARED}/${file}`)).split('\n')
  const setAvailability = (node: string, availability: 'active' | 'drain'): Promise<void> =>
    lab.post<NodeUpdate>('node1', `nodes/${node}/update`, { availability })
  const mountsOn = async (node: string): Promise<string[]> =>
    (await lab.run(node, 'findmnt -nro SOURCE -t nfs4 | sort')).stdout.split('\n').slice(0, -1)

  /** @param starts the nodes on which the server has started so far */
  async function checkServer(t: Test, ...starts: string[]): Promise<void> {
    await lab.sh('node1', `has_started() { (( $(wc -l <${SHARED}/events) >= ${starts.length} )); }
      is_committing() { (( $(wc -l <${SHARED}/committed) > before + 100 )); }
      await has_started && before=$(wc -l <${SHARED}/committed) && { await is_committing || await is_committing; } ||
        { tapmesh service ps --no-trunc db; tapmesh service logs db; exit 1; }`)
    const committed = await linesOf('committed')
    const rows = new Set((await lab.sh('client', `${LIBRARIES}; ${PSQL} -c 'TABLE numbers'`)).split('\n'))
    t.same(committed.filter(number => !rows.has(number)), [], `none of ${committed.length} committed rows is missing`)
    t.same(await linesOf('events'), starts.map(node => `start ${node}`), 'no other server has started')
    t.same(await mountsOn(starts.at(-1)!), [':/data', ':/wal'])
  }

  step('the server starts on node1', async t => {
    await lab.up(5)
    await guest.write(`${SHARED}/start.py`, START)
    await startNfsServer(lab)
    await lab.post<ClusterInit>('node1', 'cluster/init', {})
    await lab.post<ServiceCreate>('node1', 'services', { name: 'stateless', command: ['sleep', 'infinity'] })
    for (const node of NODES) {
      await lab.post<VolumeCreate>(node, 'volumes', { name: 'wal', options: volumeOptions('wal') })
    }
    await lab.post<ServiceCreate>('node1', 'services', DATABASE)
    await startClient(lab)
    await checkServer(t, 'node1')
  })

  step('a drain moves it to node2', async t => {
    const { token } = await lab.get<TokenView>('node1', 'cluster/tokens/worker')
    await lab.post<ClusterJoin>('node2', 'cluster/join', { token, seeds: ['192.168.56.11'] })
    await lab.get('node1', 'nodes', '"Ready".*"Ready"')
    await setAvailability('node1', 'drain')
    await checkServer(t, 'node1', 'node2')
    t.same(await mountsOn('node1'), [], 'node1 has unmounted the volumes')
    await setAvailability('node1', 'active')
  })

  async function runsStateless(node: string): Promise<boolean> {
    const tasks = await lab.get<TaskView[]>(node, 'tasks', 'stateless[^{]*"running"')
    return tasks.some(({ name, state }) => name.startsWith('stateless') && state === 'running')
  }

  async function checkWaiting(t: Test): Promise<void> {
    const tasks = await lab.get<ServiceTaskView[]>('node1', 'services/db/tasks', 'node rm')
    t.match(tasks.find(({ node }) => node === null), { state: 'pending', error: /node2.*node rm/ })
    t.notMatch(tasks.map(({ error }) => error).join(), /gives up/, 'no data is at stake')
    t.same(await linesOf('events'), ['start node1', 'start node2'])
    t.same(await mountsOn('node1'), [])
  }

  step('the slot waits while node2 is cut off, although other tasks move', async t => {
    t.ok(await runsStateless('node2'))
    await lab.sh('node2', 'ip link set dev eth0 down; ip link set dev eth1 down')
    t.match(await lab.get('node1', 'nodes/node2', '"Down"'), { status: 'Down' })
    t.ok(await runsStateless('node1'), 'a task without the option is replaced')
    await checkWaiting(t)
    t.match(await lab.sh('node2', 'pgrep -c postgres'), /^[1-9]/, 'the server still runs on node2')
  })

  step('the slot still waits when node2 is dead', async t => {
    await lab.powerOff('node2')
    await lab.sh('node1',
      `is_unlocked() { ! grep -q ":$(stat -c %i ${SHARED}/lock) " /proc/locks; }; await is_unlocked`)
    await checkWaiting(t)
  })

  step('node rm moves it to node1, where it recovers from the crash', async t => {
    const { code, stderr } = await lab.run('node1', 'tapmesh node rm node2')
    t.same({ code, stderr }, { code: 0, stderr: '' })
    await checkServer(t, 'node1', 'node2', 'node1')
    t.match(await lab.sh('node1', 'tapmesh service logs db 2>&1'), 'automatic recovery in progress')
  })
}

/** Exports an initialized database, so a task with an empty volume cannot start. */
async function startNfsServer(lab: PackageLab): Promise<void> {
  await lab.sh('client', `${LIBRARIES}; PATH=${NFS}/usr/sbin:$PATH
    cd ${SHARED}; touch events committed
    install -d -o 65534 -m 700 export/data export/wal
    ${UNPRIVILEGED} ${BIN}/initdb --no-sync -U postgres -A trust --locale=C --wal-segsize=1 -X $PWD/export/wal export/data
    echo 'host all all all trust' >>export/data/pg_hba.conf
    echo 'CREATE TABLE numbers (n int)' | ${UNPRIVILEGED} ${POSTGRES} --single -D export/data postgres
    ln -sfn /srv export/data/pg_wal

    modprobe -a nfsd nfsv4
    mount -t nfsd nfsd /proc/fs/nfsd
    mkdir -p /var/lib/nfs; touch /var/lib/nfs/{etab,rmtab} /etc/exports
    exportfs -o rw,sync,fsid=0,no_root_squash,no_subtree_check 192.168.56.0/24:${SHARED}/export
    setsid rpc.mountd --foreground --no-nfs-version 3 >mountd.log 2>&1 &
    rpc.nfsd --no-nfs-version 3 --no-udp --lease-time ${LEASE_SECONDS} --grace-time ${LEASE_SECONDS} 4`)
}

/** Inserts one number in each transaction through the published port, and records it after the commit. */
async function startClient(lab: PackageLab): Promise<void> {
  await lab.sh('client', `${LIBRARIES}
    for (( first = 1; ; first += 100 )); do
      seq -f 'INSERT INTO numbers VALUES (%.0f) RETURNING n; DO $$BEGIN PERFORM pg_sleep(0.05); END$$;' $first $((first + 99)) |
        timeout 15 ${PSQL} >>${SHARED}/committed || sleep 1
    done >${SHARED}/client.log 2>&1 &`)
}
