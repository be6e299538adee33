// The tests of an upgrade, node by node, from a release that has policies and the `timers` setting.
import type { Test } from 'tap'
import { joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { lostFields, type Release, useRelease } from '../harness/release.ts'
import { placeOf, serviceOutput, untilConverged, untilUpdate } from '../harness/services.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

export function testUpgradeFrom(commit: Release): void {
  const MANAGER = 'node1'
  const timers = { failureDetectionMultiplier: 60, restartSeconds: 600 }
  const lab = useLab({ nodes: 2, daemons: false, timers, needs: { tools: ['ping', 'git', 'tar'], commit } })
  /** The same hosts, with the daemon and the commands of the release. */
  const old = new Lab({ nodes: 2, timers, tree: useRelease(lab.lacks === false, 1, commit) })
  const manager = () => lab.client(MANAGER)

  /** The volume keeps the round in which the first task on its node started. */
  const SCRIPT = 'test -e /mnt/first || echo $ROUND >/mnt/first; '
    + 'echo $ROUND $(cat /run/secrets/word /mnt/first); exec sleep 100000'

  async function untilWorking(round: string): Promise<void> {
    const tasks = await untilConverged(lab, 'web', 2)
    await until(`both tasks have printed round ${round}`, async () => {
      const outputs = await Promise.all(tasks.map(({ id }) => serviceOutput(lab, MANAGER, id)))
      return outputs.every(lines => lines.includes(`${round} secret a`))
    })
    const [remote] = (await lab.client('node2').tasks())
      .filter(({ name, state }) => state === 'running' && name.startsWith('web.'))
    const local = tasks.find(({ node }) => node!.name === MANAGER)!
    await untilReached(lab, await placeOf(lab, local), remote!.endpoints[0]!.address)
  }

  let placed: string[] = []
  const placedTasks = async () => (await untilConverged(lab, 'placed', 2)).map(({ id }) => id)

  async function update(round: string): Promise<void> {
    await manager().updateService('web', { envAdd: [`ROUND=${round}`] })
    await untilUpdate(lab, MANAGER, 'web', 'completed')
    await untilWorking(round)
  }

  async function stateOf(node: string) {
    const client = lab.client(node)
    return {
      tasks: (await client.tasks()).filter(({ state }) => state === 'running').map(({ id, pid }) => ({ id, pid })),
      volumes: (await client.volumes()).map(({ name }) => name),
      spec: (await client.service('web')).spec,
      placed: (await client.service('placed')).spec,
      policies: (await client.policies()).map(({ spec }) => spec),
    }
  }

  async function viewsOf(node: string) {
    const client = lab.client(node)
    const [status, nodes, networks, services, tasks] = await Promise.all(
      [client.status(), client.nodes(), client.networks(), client.services(), client.tasks()],
    )
    return { status, nodes, networks, services, tasks }
  }

  /** As the package does it: the old daemon leaves a standby, from which the new one takes over. */
  async function upgrade(t: Test, node: string, round: string): Promise<void> {
    const before = await Promise.all(lab.nodes.map(stateOf))
    const views = await viewsOf(node)
    await lab.daemon(node, 'planned-restart')
    await untilWhole(lab)
    await untilWorking(round)
    t.match(await lab.log(node), /"from":"standby"/)
    t.hasStrict(await Promise.all(lab.nodes.map(stateOf)), before, 'the upgrade changed nothing')
    t.same(lostFields(views, await viewsOf(node)), [], 'the API has every field of the release')
  }

  lab.test('the release runs a service with a secret, a volume, a task option, a policy and encryption', async t => {
    await Promise.all(lab.nodes.map(node => old.daemon(node, 'start')))
    await manager().initCluster({ name: 'lab' })
    await joinThrough(lab, MANAGER, 'node2', 'worker')
    await untilEqual(lab)
    await manager().createNetwork({ name: 'private', encrypted: true })
    await manager().createSecret({ name: 'word', data: btoa('secret\n') })
    await manager().createPolicy({ name: 'web', targets: [{ service: 'web' }],
      ingress: [{ peers: [{ service: 'web' }], ports: [] }] })
    await manager().createService({
      name: 'web',
      mode: 'global',
      command: ['sh', '-c', SCRIPT],
      env: ['ROUND=a'],
      stopSignal: 'SIGHUP',
      networks: [{ network: 'private' }],
      secrets: [{ name: 'word', target: '/run/secrets/word', uid: 0, gid: 0, mode: 0o400 }],
      mounts: [{ source: 'data', target: '/mnt' }],
      update: { parallelism: 0, monitorMs: 0 },
    })
    await manager().createService({ name: 'placed', replicas: 2, command: ['sleep', '100000'], maxReplicasPerNode: 1,
      constraints: ['node.hostname!=other'], placementPrefs: ['spread=node.labels.zone'], update: { monitorMs: 0 } })
    placed = await placedTasks()
    await untilWorking('a')
    t.has(await stateOf('node2'), { volumes: ['data'], spec: { task: { stopSignal: 'SIGHUP' } },
      policies: [{ name: 'web' }] })
  })

  lab.test('an upgraded manager keeps its state, and updates a task on the old worker', async t => {
    await upgrade(t, MANAGER, 'a')
    await update('b')
    await manager().updateService('placed', { labelsAdd: { written: 'again' } })
    t.same(await placedTasks(), placed, 'a change of a label replaces no task')
  })

  lab.test('the upgraded worker keeps its state too', async t => {
    await upgrade(t, 'node2', 'b')
  })

  lab.test('tasks that the release started outlast a change of placement that they satisfy', async t => {
    await manager().updateService('placed', { constraintsAdd: ['node.ip==192.168.56.0/24'], maxReplicasPerNode: 2 })
    await untilUpdate(lab, MANAGER, 'placed', 'completed')
    t.same(await placedTasks(), placed)
  })
}
