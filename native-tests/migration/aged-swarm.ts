// A real Swarm beside a tapmesh cluster, which lives through one history after another.
import { mkdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { ExecResult } from '../../src/base/exec.ts'
import type { Lab } from '../harness/lab.ts'
import { removeObjects } from '../harness/reset.ts'
import { LabSwarm } from '../harness/swarm.ts'
import { until } from '../harness/wait.ts'
import { eventText, Evidence } from './evidence.ts'
import { createCommand, DEVICES, type History, HOST_DIRECTORY, IMAGES, lockOf, REPLICAS_MAX, type Service, SLOT,
  stackFile, type Step } from './history.ts'
import { askEngine, type DockerVolume, settledSwarm, type SwarmNode, type SwarmService,
  type SwarmState } from './systems.ts'

/** The command itself waits ten minutes for a service that does not start. */
const MIGRATE_SECONDS_MAX = 200

export class AgedSwarm {
  readonly lab: Lab
  readonly evidence = new Evidence()
  readonly #swarm: LabSwarm
  #transcript: string[] = []
  #eventsNoted = 0
  #startMs = 0

  constructor(lab: Lab) {
    this.lab = lab
    this.#swarm = new LabSwarm(lab)
  }

  async up(): Promise<void> {
    const { evidence, lab } = this
    await this.#swarm.up(1)
    await this.#swarm.startTapmesh('none')
    const { worker } = await lab.client('node1').initCluster({})
    for (const node of lab.nodes.slice(1))
      await lab.client(node).joinCluster({ token: worker.token, seeds: ['192.168.56.11:7947'] })
    // Otherwise every plan would first ask for the rules of its ports.
    for (const node of lab.nodes) await lab.out(node, 'iptables', '-I', 'DOCKER-USER', '-j', 'ACCEPT')
    for (const image of IMAGES) await this.#importImage(image, lab.nodes)
    for (const { Description, ID } of await this.nodes()) evidence.addNode('swarm', ID, Description.Hostname)
    for (const name of lab.nodes) evidence.addNode('tapmesh', (await lab.client(name).node(name)).id, name)
  }

  async #importImage(image: string, nodes: readonly string[]): Promise<void> {
    const archive = this.evidence.writeImage(basename(image).replace(':', '-'))
    await Promise.all(nodes.map(node => this.#swarm.docker(node, 'import', archive, image)))
  }

  /** Removes what the previous history has left, also if it failed halfway. */
  async reset(): Promise<void> {
    const { lab } = this
    const client = lab.client('node1')
    const services = await askEngine<SwarmService[]>(lab, 'node1', '/services')
    if (services.length > 0) await this.#swarm.docker('node1', 'service', 'rm', ...services.map(({ ID }) => ID))
    await removeObjects(lab)
    for (const { availability, id } of await client.nodes())
      if (availability !== 'Active') await client.updateNode(id, { availability: 'active' })
    for (const { ID, Spec } of await this.nodes())
      if (Spec.Availability !== 'active')
        await this.#swarm.docker('node1', 'node', 'update', '--availability=active', ID)
    await Promise.all(lab.nodes.map(async node => {
      await until(`${node} has no containers`,
        async () => (await askEngine<object[]>(lab, node, '/containers/json?all=1')).length === 0)
      const names = (await this.volumes(node)).map(({ Name }) => Name)
      if (names.length > 0) await this.#swarm.docker(node, 'volume', 'rm', ...names)
    }))
    await this.#swarm.docker('node1', 'network', 'prune', '--force')
    this.evidence.clear()
    this.#transcript = []
    this.#eventsNoted = 0
    this.#startMs = performance.now()
  }

  async age({ rounds }: History): Promise<void> {
    let state = new Map<string, SwarmState>()
    for (const steps of rounds) {
      for (const step of steps) await this.#take(step, state)
      state = await this.settled()
    }
  }

  async #take(step: Step, state: ReadonlyMap<string, SwarmState>): Promise<void> {
    if ('docker' in step) return this.docker(...step.docker)
    if ('create' in step) return this.#create(step.create)
    const { container, start } = state.get(step.complete)!.slots.at(step.at)!
    this.note(`complete task ${start!.task} of ${step.complete}`)
    await this.#swarm.docker(start!.node, 'kill', '--signal', 'USR1', container!)
    await this.untilCompleted(start!.task)
  }

  async untilCompleted(id: string): Promise<void> {
    await until(`task ${id} completes`,
      () => this.evidence.events().some(({ kind, task }) => task === id && kind === 'complete'))
  }

  async #create(service: Service): Promise<void> {
    const { evidence, lab } = this
    const { data, home, image, stack } = service
    if (home !== null) await this.#importImage(image, [home])
    for (const node of lab.nodes) {
      // A service that is scaled up while it has gaps gets no slot above its replicas.
      for (let slot = 1; data !== null && slot <= REPLICAS_MAX; slot++) {
        const source = data.source.replace(SLOT, String(slot))
        evidence.addLock(lockOf({ ...data, source }), node)
        for (const device of DEVICES)
          mkdirSync(lab.path(node, join(HOST_DIRECTORY, source, device)), { recursive: true })
      }
    }
    if (stack === null) return this.docker(...createCommand(service, evidence.mounted))
    const [path, text] = [join(evidence.directory, `${stack}.yml`), stackFile(service, evidence.mounted)]
    writeFileSync(path, text)
    this.note(`${path}: ${text}`)
    await this.docker('stack', 'deploy', '--resolve-image', 'never', '-c', path, stack)
  }

  /** Runs a command on the manager, which must succeed. */
  async docker(...words: string[]): Promise<void> {
    this.note(`$ docker ${words.join(' ')}`)
    await until('Swarm accepts the version of the object', async () => {
      const { code, stderr } = await this.#swarm.run('node1', ...words)
      if (code === 0 || stderr.includes('update out of sequence')) return code === 0
      throw new Error(`docker ${words.join(' ')}: exit ${code}: ${stderr}`)
    })
  }

  /** Runs a command, which may fail. */
  async tapmesh(node: string, ...words: string[]): Promise<ExecResult> {
    this.note(`${node}$ tapmesh ${words.join(' ')}`)
    const command = this.lab.start(node, 'timeout', String(MIGRATE_SECONDS_MAX), 'tapmesh', ...words)
    const code = await command.exited()
    const { stderr, stdout } = command
    this.note(`exit ${code}\n${stdout}${stderr}`.trimEnd())
    return { code, stdout, stderr }
  }

  settled(): Promise<Map<string, SwarmState>> {
    return settledSwarm(this.lab, this.evidence)
  }

  nodes(): Promise<SwarmNode[]> {
    return askEngine(this.lab, 'node1', '/nodes')
  }

  async volumes(node: string): Promise<DockerVolume[]> {
    return (await askEngine<{ Volumes: DockerVolume[] | null }>(this.lab, node, '/volumes')).Volumes ?? []
  }

  /** Adds to the transcript, after what the tasks have reported meanwhile. */
  note(text: string): void {
    const events = this.evidence.events().slice(this.#eventsNoted)
    this.#eventsNoted += events.length
    const seconds = ((performance.now() - this.#startMs) / 1000).toFixed(1)
    this.#transcript.push(...events.map(event => `    ${eventText(event)}`), `[${seconds} s] ${text}`)
  }

  /** The commands since `reset()` with their output and the events, and the tasks that both systems have now. */
  async transcript(): Promise<string[]> {
    const names = (await askEngine<SwarmService[]>(this.lab, 'node1', '/services')).map(({ Spec }) => Spec.Name)
    const format = '{{.Name}} {{.Node}} {{.DesiredState}} {{.CurrentState}} {{.Error}}'
    const { stdout } = await this.#swarm.run('node1', 'service', 'ps', '--no-trunc', '--format', format, ...names)
    this.note(`tasks in Swarm:\n${stdout}`)
    const client = this.lab.client('node1')
    const tasks = await Promise.all((await client.services()).map(({ name }) => client.serviceTasks(name)))
    const lines = tasks.flat().map(({ error, name, node, state }) => `${name} ${node?.name} ${state} ${error}`)
    this.note(`tasks in tapmesh:\n${lines.join('\n')}`)
    return this.#transcript.join('\n').split('\n')
  }
}
