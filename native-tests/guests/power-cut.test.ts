// A guest with three managers and PostgreSQL loses its power during writes, POWER_CUTS times. This process records
// what was acknowledged. After each boot all of it must be there, and writes must succeed without any repair.
import { execFileSync } from 'node:child_process'
import { chownSync, globSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { soakSized } from '../../src/base/sizes.test-kit.ts'
import type { TokenView } from '../../src/api/client.ts'
import type { ClusterInit, ClusterJoin } from '../../src/api/schema/schema.ts'
import type { ServiceCreate } from '../../src/api/schema/service.ts'
import { ROOT, SOCKET } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'
import { DISK, NODES, PowerCutLab } from './power-cut-lab.ts'

/** An emulated boot takes about four minutes. */
const CUTS = Number(process.env['POWER_CUTS'] ?? soakSized(1, 3))
/** In each boot, before the cut: by each manager, and by PostgreSQL. */
const CHANGES_MIN = 3
const ROWS_MIN = 20
/** The cut follows one of this many further changes. */
const FURTHER_CHANGES_MAX = 6
/** The rows of each boot have their own range of numbers. */
const ROWS_PER_BOOT = 100_000

/** `scripts/setup --full` unpacks PostgreSQL there if the machine does not have it. */
const DATABASES = join(ROOT, 'node_modules', '.databases')
const SERVER = 'usr/lib/postgresql/*/bin/postgres'
const [POSTGRES = join(DATABASES, SERVER)] = globSync([join(DATABASES, SERVER), `/${SERVER}`])
const BIN = join(POSTGRES, '..')
const LIBRARIES = `export LD_LIBRARY_PATH=${DATABASES}/usr/lib/x86_64-linux-gnu`
const NOBODY = 65534
const UNPRIVILEGED = `setpriv --reuid=${NOBODY} --regid=${NOBODY} --clear-groups`
const PSQL = `${BIN}/psql 'host=node1 user=postgres sslmode=disable gssencmode=disable connect_timeout=5' -XAtq`
const CURL = `curl --silent --show-error --fail-with-body --unix-socket ${SOCKET}`
const CLIENT = `python3 -IS ${join(import.meta.dirname, 'power-cut-client.py')}`
/** Gets the same lines as this process, but is never synced. */
const UNSYNCED = `${DISK}/unsynced`

const DATABASE: ServiceCreate = {
  name: 'db',
  command: ['sh', '-ec', `${LIBRARIES}
    test -d /mnt/data || { cp -a ${DISK}/empty-database /mnt/data; find /mnt -exec sync {} +; }
    exec ${UNPRIVILEGED} ${POSTGRES} -D /mnt/data -h '*' -k '' -c shared_buffers=8MB`],
  workdir: '/',
  onNodeLoss: 'wait',
  ports: [{ published: 5432, target: 5432 }],
  mounts: [{ source: 'data', target: '/mnt' }],
}

/** What was acknowledged. power-cut-client.py describes the facts. */
const facts = [...NODES.map(node => `voter ${node}`), 'service db', 'service labeled']
const rows: string[] = []

/** Runs outside the guest, where initdb is much faster. */
function initializeDatabase(directory: string): void {
  const data = join(directory, 'empty-database')
  mkdirSync(data, 0o700)
  chownSync(data, NOBODY, NOBODY)
  execFileSync('sh', ['-ec', `${LIBRARIES}
    ${UNPRIVILEGED} ${BIN}/initdb --no-sync -U postgres -A trust --locale=C --wal-segsize=1 .
    echo 'host all all all trust' >>pg_hba.conf
    echo 'CREATE TABLE numbers (n int)' | ${UNPRIVILEGED} ${POSTGRES} --single -D . postgres`],
    { cwd: data, stdio: 'pipe' })
}

const missingFacts = (lab: PowerCutLab, expected: readonly string[]): Promise<string> =>
  lab.sh(null, `${CLIENT} check ${NODES.join(' ')}`, expected.join('\n'))

async function createCluster(t: Test, lab: PowerCutLab): Promise<void> {
  const post = <Body>(node: string, path: string, body: Body): Promise<string> =>
    lab.sh(node, `${CURL} --json @- http://tapmesh/v1/${path}`, JSON.stringify(body))
  await post<ClusterInit>('node1', 'cluster/init', {})
  const { token } = JSON.parse(await lab.sh('node1', `${CURL} http://tapmesh/v1/cluster/tokens/manager`)) as TokenView
  for (const node of NODES.slice(1)) await post<ClusterJoin>(node, 'cluster/join', { token, seeds: ['192.168.56.11'] })
  t.equal(await missingFacts(lab, facts.slice(0, NODES.length)), '', 'the three managers vote')
  await post<ServiceCreate>('node1', 'services', DATABASE)
  await post<ServiceCreate>('node1', 'services', { name: 'labeled', replicas: 0, command: ['true'] })
}

async function checkNothingMissing(t: Test, lab: PowerCutLab): Promise<void> {
  const committed = [...rows]
  const what = `each manager has the voters and all ${facts.length - NODES.length} acknowledged changes`
  t.equal(await missingFacts(lab, facts), '', what)
  const table = await lab.sh('client', `${LIBRARIES}
    until ${PSQL} -c 'TABLE numbers'; do (( SECONDS < 120 )); sleep 2; done`).catch(async (error: unknown) => {
    t.comment(await lab.sh('node1', 'tapmesh service ps --no-trunc db; tapmesh service logs db 2>&1'))
    throw error
  })
  const stored = new Set(table.split('\n'))
  t.same(committed.filter(row => !stored.has(row)), [], `PostgreSQL has all ${committed.length} committed rows`)
}

/**
 * Starts the writers, which run until the power is cut. Resolves directly after the acknowledgement of a change, while
 * the other managers have changes in progress.
 */
async function write(t: Test, lab: PowerCutLab, boot: number): Promise<void> {
  const enough = Promise.withResolvers<void>()
  const changes = new Map<string, number>(NODES.map(node => [node, 0]))
  const rowsBefore = rows.length
  let further = boot % FURTHER_CHANGES_MAX
  lab.start('client', `${LIBRARIES}
    seq -f 'INSERT INTO numbers VALUES (%.0f) RETURNING n; DO $$BEGIN PERFORM pg_sleep(0.02); END$$;' \
      ${boot * ROWS_PER_BOOT + 1} ${(boot + 1) * ROWS_PER_BOOT} | ${PSQL} -v ON_ERROR_STOP=1 | tee -a ${UNSYNCED}`,
    row => rows.push(row))
  lab.start(null, `${CLIENT} write boot${boot} ${NODES.join(' ')}`, line => {
    const [node = '', kind, name] = line.split(' ')
    if (kind === 'error') return t.comment(line)
    facts.push(`${kind} ${name}`)
    changes.set(node, changes.get(node)! + 1)
    const hasMinimum = Math.min(...changes.values()) >= CHANGES_MIN && rows.length - rowsBefore >= ROWS_MIN
    if (hasMinimum && further-- === 0) enough.resolve()
  })
  await lab.waitFor('each manager and PostgreSQL accept writes', enough.promise)
  t.pass('each manager and PostgreSQL accept writes')
}

async function testPowerCuts(): Promise<void> {
  const lab = await PowerCutLab.create(initializeDatabase)
  t.teardown(() => lab.close())
  for (let boot = 0; boot <= CUTS; boot++) {
    void t.test(boot === 0 ? 'the first boot' : `after power cut ${boot}`, async child => {
      if (!t.passing()) return void child.fail('not run, because an earlier step failed', { diagnostic: false })
      await lab.powerOn()
      if (boot === 0) await createCluster(child, lab)
      await checkNothingMissing(child, lab)
      if (boot === CUTS) {
        const kept = Number(await lab.sh(null, `touch ${UNSYNCED}; wc -l <${UNSYNCED}`))
        child.ok(kept < rows.length,
          `the cuts lost the page cache: an unsynced file kept ${kept} of ${rows.length} rows`)
      }
      await write(child, lab, boot)
      await lab.cutPower()
    })
  }
}

const skip = lacking({ files: [POSTGRES], tools: ['pgrep'] })
if (skip === false) await testPowerCuts()
else void t.test('power cuts', { skip }, async () => {})
