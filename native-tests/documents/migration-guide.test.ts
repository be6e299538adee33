// A real Swarm with a database migrates as the guide shows, and goes back. Then it migrates again, with a command that is
// killed at each of its steps and a disk that fills. No acknowledged row may be missing, and no second server may run.
import { globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { readOrEmpty } from '../../src/base/read-file.ts'
import { useLab } from '../harness/lab.ts'
import { runPage } from '../harness/pages.ts'
import type { Running } from '../harness/running.ts'
import { LabSwarm, SWARM_NEEDS } from '../harness/swarm.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { DATABASES } from './guide.ts'

const SERVER = 'usr/lib/postgresql/*/bin/postgres'
const [server = `/${SERVER}`] = globSync([`/${SERVER}`, join(DATABASES, SERVER)])
const PASSWORD = 'the-password-of-the-shop'
const STATE = '/var/lib/tapmesh'
const RUN_MS_MAX = 5 * DEADLINE_MS
/** The lines with which the command starts a step. Those of several nodes count as one. */
const STEP = /^(?:Updating node|Creating|Copying|Stopping|Waiting|Starting|Running|Removing) .*?(?= \(| on |,|$)/gm

const lab = useLab({ nodes: 3, daemons: false,
  needs: { ...SWARM_NEEDS, tools: [...SWARM_NEEDS.tools!, 'curl', 'crun', 'flock', 'nginx', 'podman'],
    files: [...SWARM_NEEDS.files!, server] } })
const swarm = new LabSwarm(lab)
const directory = mkdtempSync(join(tmpdir(), 'tapmesh-shop-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

const page = {
  path: 'docs/how-to/migrate-from-swarm.md',
  retried: /^tapmesh (?:doctor|stack services)/,
  varying: [[/\b[\d.]+ (?:MiB|KiB|B)\b/g, 'SIZE'], [/(?<=\bshop)_/g, '-'], [/^\d+(?= checks)/g, 'NUMBER']],
} as const

/** The IDs of the rows that the database has acknowledged, which are their times. @param node its ID in one system */
const acknowledged = (node = ''): number[] =>
  readOrEmpty(`${directory}/evidence/acknowledged`).split('\n').filter(line => line !== '' && line.endsWith(node))
    .map(line => parseInt(line))
const writtenInTapmesh = async (): Promise<number[]> => acknowledged((await lab.client('node1').node('node3')).id)

async function untilWriting(): Promise<void> {
  const nowMs = Date.now()
  await until('the application writes', () => acknowledged().some(id => id > nowMs), RUN_MS_MAX)
}

/** Through the application's own task, and so with its secret. @param except rows that a rollback has left behind */
async function checkRows(t: Test, system: 'swarm' | 'tapmesh', except: readonly number[] = []): Promise<void> {
  await untilWriting()
  const expected = acknowledged().filter(id => !except.includes(id))
  const query = ['sh', '/scripts/sql', 'select id from orders']
  const output = system === 'tapmesh' ? await lab.tapmesh('node3', 'exec', 'shop_app.1', '--', ...query)
    : await swarm.docker('node3', 'exec', await swarm.docker('node3', 'ps', '-qf', 'name=shop_app'), ...query)
  const rows = output.split('\n').map(Number)
  t.same(expected.filter(id => !rows.includes(id)), [], `none of ${expected.length} acknowledged rows is missing`)
  t.equal(readOrEmpty(`${directory}/evidence/faults`), '', 'the database never ran twice, or empty')
}

const taskIds = async (): Promise<string[]> =>
  (await Promise.all(lab.nodes.map(node => lab.client('node1').nodeTasks(node)))).flat()
    .map(({ id }) => id).sort()

/** Kills the command at the first step that no earlier run has reached. @returns that step, or null if it ended first */
async function runToNewStep(seen: Set<string>, ...options: string[]): Promise<string | null> {
  // The shell reports the PID of the command, as its host counts.
  const command = lab.start('node1', 'sh', '-c', 'echo $$; exec tapmesh migrate --force "$@"', 'sh', ...options)
  const killer = lab.start('node1', 'sh', '-c', 'read -r pid && kill -KILL "$pid"')
  const step = await untilOutput(command, () => command.stdout.match(STEP)?.find(line => !seen.has(line)))
  if (step !== null) killer.write(`${parseInt(command.stdout)}\n`)
  const code = await command.exited()
  killer.write('\n')
  if (step === null && code !== 0) throw new Error(`exit ${code}: ${command.stdout}${command.stderr}`)
  if (step !== null) seen.add(step)
  outputs.push(command.stdout, command.stderr)
  return step
}
const outputs: string[] = []

/** Checks often, because a step may take only milliseconds. @returns null if the command ends first */
async function untilOutput(command: Running, find: () => string | undefined): Promise<string | null> {
  let hasEnded = false
  void command.ended.then(() => (hasEnded = true))
  for (const deadlineMs = Date.now() + RUN_MS_MAX; Date.now() < deadlineMs;) {
    const found = find()
    if (found !== undefined || hasEnded) return found ?? null
    await new Promise(resolve => setTimeout(resolve, 5))
  }
  throw new Error(`the command hangs: ${command.stdout}${command.stderr}`)
}

lab.test('a Swarm runs the shop, and tapmesh is installed beside it', async t => {
  if (server.startsWith(DATABASES)) {
    for (const node of lab.nodes)
      await lab.sh(node, `cd '${DATABASES}'; mount -t overlay -o lowerdir=usr:/usr overlay /usr`)
  }
  await swarm.up(1)
  await lab.out('node1', join(import.meta.dirname, 'migration-shop.sh'), directory,
    dirname(server).replace(DATABASES, ''))
  for (const node of lab.nodes) await swarm.docker(node, 'import', `${directory}/image.tar`, 'shop:1')
  const docker = (words: string): Promise<string> => swarm.docker('node1', ...words.split(' '))
  writeFileSync(`${directory}/password`, PASSWORD)
  await docker(`secret create password ${directory}/password`)
  // As in the guide, the database is on node2, and the application on node3. Each could also run on the other.
  await docker('node update --label-add disk=ssd node2')
  await docker('node update --availability pause node3')
  await docker('node update --label-add disk=ssd node3')
  await docker(`stack deploy --resolve-image never -c ${directory}/shop.yml shop`)
  await until('the database has a node', async () => await docker('service ps --format {{.Node}} shop_db') === 'node2')
  await docker('node update --availability active node3')
  await docker('service update -d --no-resolve-image --constraint-add node.hostname==node3 shop_app')
  await until('the application moves', async () => await swarm.docker('node3', 'ps', '-qf', 'name=shop_app') !== '')
  await docker('service update -d --no-resolve-image --constraint-rm node.hostname==node3 shop_app')
  await docker('service create -d --no-resolve-image --name docs -p 80 localhost/whoami')

  await swarm.startTapmesh('none')
  const { worker } = await lab.client('node1').initCluster({})
  for (const node of ['node2', 'node3'])
    await lab.client(node).joinCluster({ token: worker.token, seeds: ['192.168.56.11:7947'] })
  await until('all services run',
    async () =>
      (await docker('service ls --format {{.Replicas}}')).split('\n').join() === '1/1,3/3,1/1,1/1,1/1'
      && !(await docker('service inspect shop_app')).includes('"updating"'), RUN_MS_MAX)
  await checkRows(t, 'swarm')
})

lab.test("the plan changes nothing, and its commands fix Docker's firewall", async t => {
  await runPage(t, lab, { ...page, until: 'Migrate' })
  const { stdout } = await lab.run('node1', 'tapmesh', 'migrate', '--dry-run')
  const client = lab.client('node1')
  t.same([await client.services(), await client.secrets(), await client.configs(), await client.images()], [[], [], [],
    []])
  for (const node of lab.nodes) await lab.sh(node, stdout.match(/^ {4}.*/gm)!.join('\n'))
})

lab.test('the shop migrates', async t => {
  const beforeMs = acknowledged().at(-1)!
  await runPage(t, lab, { ...page, from: 'Migrate', until: 'Go back' })
  await checkRows(t, 'tapmesh')
  const times = acknowledged().filter(id => id >= beforeMs)
  const gapMs = Math.max(...times.slice(1).map((id, n) => id - times[n]!))
  t.comment(`downtime: ${(gapMs / 1000).toFixed(1)} s between two acknowledged rows`)
  t.match(await lab.out('client', 'curl', '-sS', 'http://192.168.56.13:30000/cgi-bin/index.cgi'), /^Hostname/,
    'the chosen port stays')

  const before = await taskIds()
  t.equal(before.length, 7, 'each task started once')
  const generations = async (): Promise<number[]> => (await lab.client('node1').services()).map(one => one.generation)
  const migrated = await generations()
  await lab.tapmesh('node1', 'stack', 'deploy', '-c', `${directory}/shop.yml`, 'shop')
  t.same([await generations(), await taskIds()], [migrated, before], 'the stack file restarts nothing')
})

lab.test('it goes back', async t => {
  await runPage(t, lab, { ...page, from: 'Go back', until: 'Remove Docker' })
  await checkRows(t, 'swarm', await writtenInTapmesh())
  const ports = await swarm.docker('node1', 'service', 'inspect', '--format',
    '{{range .Endpoint.Ports}}{{.PublishedPort}}{{end}} {{range .Endpoint.Spec.Ports}}{{.PublishedPort}}{{end}}',
    'docs')
  t.equal(ports, '30000 0', 'the chosen port keeps its number, and is automatic again')
})

lab.test('a migration survives SIGKILL at each step, and a full disk', async t => {
  const client = lab.client('node1')
  const leftBehind = await writtenInTapmesh()
  await lab.sh('node1', 'tapmesh secret rm password; tapmesh config rm shop_nginx; tapmesh image rm shop:1')
  await until('the network is removed', () => client.removeNetwork('shop_default').then(() => true, () => false))
  await client.updateNode('node2', { labelsRemove: ['disk'] })
  const seen = new Set<string>()
  for (let step = await runToNewStep(seen); step !== null; step = await runToNewStep(seen)) {
    t.comment(`killed at: ${step}`)
    if (step === 'Stopping shop_db in Swarm') await fillDisk(t)
  }
  for (const step of ['Copying secret password', 'Copying image shop:1', 'Stopping docs in Swarm',
    'Starting shop_db in tapmesh']) {
    t.ok(seen.has(step), `killed at: ${step}`)
  }
  await checkRows(t, 'tapmesh', leftBehind)
  t.same((await client.services()).map(({ name }) => name).sort(), ['docs', 'shop_agent', 'shop_app', 'shop_db',
    'shop_web'])
  t.same((await client.configs()).map(({ name }) => name), ['shop_nginx', 'tapmesh-migration'])
  t.notMatch(outputs.join(), PASSWORD)
  for (const node of lab.nodes) {
    const found = await lab.run(node, 'grep', '-rlsF', '-D', 'skip', '-e', PASSWORD, '-e', btoa(PASSWORD), STATE,
      '/run/tapmesh')
    t.equal(found.stdout, '', `no file of ${node} has the secret`)
    t.notMatch(await lab.log(node), PASSWORD)
  }
})

/** The plan finds enough space, which is gone when the user confirms it. */
async function fillDisk(t: Test): Promise<void> {
  const command = lab.start('node1', 'tapmesh', 'migrate')
  await untilOutput(command, () => /\[y\/N\]/.exec(command.stdout)?.[0])
  const [sizeKiB, usedKiB] = (await lab.sh('node2', `df --output=size,used ${STATE} | tail -1`)).trim().split(/ +/).map(
    Number,
  )
  await lab.sh('node2', `mount -o remount,size=${usedKiB! + 8192}k ${STATE}`)
  command.write('y\n')
  await untilOutput(command, () => undefined)
  t.equal(await command.exited(), 1)
  t.match(command.stderr, /node2: .*(?:space|full).*these services may be down: shop_agent/s)
  t.same(await lab.client('node2').volumes(), [], 'no partial copy remains')
  t.notMatch((await lab.client('node1').services()).map(({ name }) => name).join(), 'shop_')
  t.match((await lab.run('node1', 'tapmesh', 'migrate', '--force')).stdout,
    /node node2: the copies need .* free up disk space/)
  await lab.sh('node2', `mount -o remount,size=${sizeKiB}k ${STATE}`)
}

lab.test('a rollback survives SIGKILL at each step', async t => {
  const seen = new Set<string>()
  for (let step = await runToNewStep(seen, '--rollback'); step !== null;
    step = await runToNewStep(seen, '--rollback')) {
    t.comment(`killed at: ${step}`)
  }
  await checkRows(t, 'swarm', await writtenInTapmesh())
  t.same(await lab.client('node1').services(), [])
  t.notMatch(await swarm.docker('node1', 'service', 'inspect', '--format', '{{json .Spec}}', 'shop_db', 'shop_agent'),
    /tapmesh\.migration|node\.id/)
})
