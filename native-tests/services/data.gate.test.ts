// The data that a service's tasks are given: secrets, configs and volumes.
// job: services 3
import type { ServiceCreate } from '../../src/api/client.ts'
import { useLab } from '../harness/lab.ts'
import { serviceOutput, untilRunning, untilUpdate } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster' })
const MANAGER = 'node1'
const HOME = 'node3'

/** A service with one task on HOME, which runs `script` and then stays. */
const create = (name: string, script: string, more: Partial<ServiceCreate>) => lab.client(MANAGER).createService({
  name, command: ['sh', '-c', `${script}; echo end; exec sleep 1000`], constraints: [`node.hostname==${HOME}`],
  update: { monitorMs: 0 }, ...more,
})

/** What the running task of a service printed. */
async function outputOf(name: string): Promise<string[]> {
  const [task] = await untilRunning(lab, HOME, name, 1)
  return until(`${name} has printed everything`, async () => {
    const lines = await serviceOutput(lab, HOME, task!.id)
    return lines.at(-1) === 'end' && lines.slice(0, -1)
  })
}

lab.test('a task reads a secret and a config that were created on another node', async t => {
  const manager = lab.client(MANAGER)
  await manager.createSecret({ name: 'password', data: btoa('hidden word\n') })
  await manager.createConfig({ name: 'site', data: btoa('listen 80\n') })
  const owner = { uid: 0, gid: 0, mode: 0o400 }
  await create('reader', 'cat /run/secrets/password /etc/tapmesh-site; stat -c %a /run/secrets/password; '
    + 'stat -f -c %T /run/secrets/password', {
    secrets: [{ name: 'password', target: '/run/secrets/password', ...owner }],
    configs: [{ name: 'site', target: '/etc/tapmesh-site', ...owner }],
  })
  t.same(await outputOf('reader'), ['hidden word', 'listen 80', '400', 'tmpfs'])
  t.equal(await lab.sh(HOME, 'find /run/secrets -type f -size +0'), '', 'the host does not see the content')
  await t.rejects(manager.removeSecret('password'), /in use by service reader/)
  await manager.removeService('reader')
})

lab.test('a volume keeps its data when the task is replaced, and outlives the service', async t => {
  await lab.out(HOME, 'mkdir', '-p', '/var/lib/counter')
  await create('writer', 'echo started >>/var/lib/counter/log; cat /var/lib/counter/log',
    { mounts: [{ source: 'counter', target: '/var/lib/counter' }] })
  t.same(await outputOf('writer'), ['started'])
  await lab.client(MANAGER).updateService('writer', { force: true })
  await untilUpdate(lab, HOME, 'writer', 'completed')
  t.same(await outputOf('writer'), ['started', 'started'])
  t.equal(await lab.out(HOME, 'ls', '/var/lib/counter'), '', 'the directory of the host is untouched')
  const home = lab.client(HOME)
  await t.rejects(home.removeVolume('counter'), /in use by task/)
  await lab.client(MANAGER).removeService('writer')
  await until('its tasks are gone', async () => (await home.tasks()).length === 0)
  t.same((await home.volumes()).map(({ name }) => name), ['counter'])
  await home.removeVolume('counter')
  t.same(await home.volumes(), [])
})
