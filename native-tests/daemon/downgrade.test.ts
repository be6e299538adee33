// One node goes from release 3c06d54 to this tree and back, with running tasks. The upgrade meets a full disk.
import type { Test } from 'tap'
import { Lab, useLab } from '../harness/lab.ts'
import { SECOND_RELEASE, useRelease } from '../harness/release.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const NODE = 'node1'
const STATE = '/var/lib/tapmesh'
/** The lab's own configuration has settings that the release does not know. */
const DAEMON = ['tapmesh', 'daemon', '--config', '/run/defaults.yaml']

const lab = useLab({ nodes: 1, daemons: false, needs: { tools: ['ping', 'git', 'tar'], commit: SECOND_RELEASE } })
const old = new Lab({ nodes: 1, tree: useRelease(lab.lacks === false, 1, SECOND_RELEASE) })

const format = async (): Promise<number> => JSON.parse(await lab.out(NODE, 'cat', `${STATE}/state.json`)).format

async function known() {
  const client = lab.client(NODE)
  return {
    tasks: (await client.tasks()).map(({ endpoints, id, name, pid, state }) =>
      ({ id, name, pid, state, addresses: endpoints.map(({ address }) => address) })),
    networks: (await client.networks()).map(({ id, name }) => ({ id, name })),
    volumes: (await client.volumes()).map(({ name }) => name),
  }
}

/** @param meanwhile runs while the node has no daemon */
async function replaceDaemon(t: Test, whose: Lab, meanwhile: () => Promise<unknown>): Promise<void> {
  const before = await known()
  await lab.daemon(NODE, 'stop')
  await meanwhile()
  await whose.daemon(NODE, 'start')
  await untilReached(lab, `${NODE}/first`, '10.0.1.12')
  t.same(await known(), before)
}

const runTask = (whose: Lab, name: string, address: string) => whose.tapmesh(NODE, 'run', '-d', '--name', name,
  '--network', `mynet,ip=${address}`, '--volume', `${name}:/mnt`, '--', 'sleep', '100000')

lab.test('the state of the release is used on a full disk, and migrated when there is space', async t => {
  await lab.sh(NODE, `mkdir -p ${STATE}; mount -t tmpfs -o size=8m,mode=700 state ${STATE}`)
  await old.daemon(NODE, 'start')
  await old.tapmesh(NODE, 'network', 'create', '--subnet', '10.0.1.0/24', 'mynet')
  await runTask(old, 'first', '10.0.1.11')
  await runTask(old, 'second', '10.0.1.12')
  await replaceDaemon(t, lab, () => lab.sh(NODE, `dd if=/dev/zero of=${STATE}/fill bs=4096 2>/dev/null || true`))
  t.equal(await format(), 1)
  t.match((await lab.run(NODE, 'tapmesh', 'network', 'create', 'other')).stderr, /disk full/)
  await lab.out(NODE, 'rm', `${STATE}/fill`)
  await until('the state is migrated', async () => await format() === 2)
  await runTask(lab, 'third', '10.0.1.13')
})

lab.test('the release refuses the migrated state, and adopts all tasks after an export', async t => {
  await lab.sh(NODE, 'echo {} >/run/defaults.yaml')
  t.match(await lab.run(NODE, ...DAEMON, '--export-state'), { code: 1, stderr: /stop it first/ })
  await replaceDaemon(t, old, async () => {
    t.match(await old.run(NODE, ...DAEMON), { code: 1, stderr: /state\.json is damaged \(format: / })
    await lab.out(NODE, ...DAEMON, '--export-state')
  })
  await untilReached(lab, `${NODE}/third`, '10.0.1.11')
  await old.tapmesh(NODE, 'stop', 'third')
  t.match(await lab.task(NODE, 'third'), { state: 'exited', exitCode: 143 })
})

lab.test('a second upgrade has what the release changed', async t => {
  await replaceDaemon(t, lab, async () => {})
  t.equal(await format(), 2)
})
