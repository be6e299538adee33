// What the conversations run on: two nodes with two networks, services, tasks, containers and a policy, and its changes.
import { appendFileSync } from 'node:fs'
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import type { ServiceCreate } from '../../src/api/client.ts'
import { loadBox } from '../docker-api/box.ts'
import { joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import type { Lab, LabOptions } from '../harness/lab.ts'
import { serviceOf, untilConverged, untilSteered, untilUpdate } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { ingressAddressOf, untilPublished6 } from '../networking/ingress-lab.ts'
import { Journal } from './journal.ts'
import { type Peer, Peers } from './peers.ts'

export const LAB_OPTIONS = {
  nodes: 2,
  daemons: false,
  ipv6: true,
  timers: { failureDetectionMultiplier: 60, restartSeconds: 600 },
  needs: { tools: ['podman', 'crun', 'nft', 'pgrep'], files: ['/bin/busybox', '/usr/bin/python3'] },
} as const satisfies LabOptions

/** Every peer serves this port, except those on the nodes, where containers publish it. */
export const PORT = 7000
export const NODE_PORT = 7100
export const CONTAINER_PORTS = [PORT, 7001]
const EPHEMERAL_PORTS = (process.env['CONVERSATION_PORTS'] ?? '40000-40255').replace('-', ' ')
const SYSCTLS = { 'net.ipv4.ip_local_port_range': EPHEMERAL_PORTS }

/** The nodes are in `plain` too. */
export const NETWORKS = [
  { name: 'plain', subnet: '10.61.0.0/24', gateway: '10.61.0.1', subnet6: 'fd00:61::/64', expose: true },
  { name: 'secret', subnet: '10.62.0.0/24', gateway: '10.62.0.1', subnet6: 'fd00:62::/64', encrypted: true },
] as const
export type Network = (typeof NETWORKS)[number]

/** `web` is replicated, and `db` is global. All these ports lead to PORT. */
export const PUBLISHED = [
  { service: 'web', published: 8000, mode: 'ingress', source: 'node' },
  { service: 'web', published: 8001, mode: 'ingress', source: 'node' },
  { service: 'web', published: 8002, mode: 'ingress', source: 'preserve' },
  { service: 'web', published: 8003, mode: 'ingress', source: 'preserve' },
  { service: 'db', published: 8004, mode: 'ingress', source: 'node' },
  { service: 'db', published: 8005, mode: 'ingress', source: 'preserve' },
  { service: 'db', published: 8006, mode: 'host', source: 'preserve' },
  { service: 'db', published: 8007, mode: 'host', source: 'preserve' },
] as const
export const SERVICES = ['web', 'db'] as const
export const CONTAINERS = [
  { name: 'box1', node: 'node1', network: 'plain' },
  { name: 'box2', node: 'node2', network: 'secret' },
] as const
type Container = (typeof CONTAINERS)[number]
/** The policy lets these use only the servers' ports, so that every response depends on connection tracking. */
export const GUARDED = ['db', 'app2', 'box2']
export const PROTOCOLS = ['tcp', 'udp'] as const
export type Protocol = (typeof PROTOCOLS)[number]

/** A standby has a limited time to start, which is too short for a fair share of a busy machine. */
const FAVOR_STANDBY = `until pid=$(pgrep -nf ' [_]standby '); do sleep 0.2; done
  renice --priority -10 --pid "$pid"; [ ! -e "/proc/$pid/autogroup" ] || echo -10 >"/proc/$pid/autogroup"`

export class Site {
  readonly peers = new Peers()
  readonly journal = new Journal()
  /** The peers that every node knows. The array is replaced after each change. */
  ready: readonly Peer[] = []
  /** IPv4 addresses, by service. */
  readonly vips = new Map<string, readonly string[]>()
  /** By node. */
  readonly ingressAddresses = new Map<string, string>()
  readonly lab: Lab
  /** The group whose peers may stop now. */
  #changing: string | undefined
  #handoverEndMs = 0
  #replicas = 3

  constructor(lab: Lab) {
    this.lab = lab
    this.peers.on('start', peer => this.journal.note(`${peer.name} runs on ${peer.host}: ${peer.addresses.join(' ')}`))
    this.peers.on('stop', peer => {
      this.journal.note(`${peer.name} has stopped`)
      if (peer.group !== this.#changing) this.journal.fault('a peer stopped by itself', peer.name, performance.now())
    })
  }

  /** @param release starts the first daemons */
  async build(release: Lab): Promise<void> {
    const { lab, peers } = this
    appendFileSync(lab.path('node2', '/etc/tapmesh/tapmesh.yaml'), 'plane: {workers: 2}\n')
    await Promise.all(lab.nodes.map(node => release.daemon(node, 'start')))
    await lab.client('node1').initCluster({ name: 'lab' })
    await joinThrough(lab, 'node1', 'node2', 'manager')
    await untilWhole(lab)
    await peers.listen()
    for (const network of NETWORKS) await lab.client('node1').createNetwork({ ...network, ipv6: true })
    const ports = PROTOCOLS.map(protocol => ({ protocol, first: PORT, last: PUBLISHED.at(-1)!.published }))
    await lab.client('node1').createPolicy({
      name: 'guarded',
      targets: [{ service: 'db' }, { labels: ['guarded=true'] }],
      ingress: [{ peers: [], ports }],
      egress: [{ peers: [], ports }],
    })
    await untilEqual(lab)
    await Promise.all([
      ...SERVICES.map(name => this.#createService(name)),
      ...CONTAINERS.map(container => this.#createContainer(container)),
      ...lab.nodes.map((node, n) => this.#runTask(node, `app${n + 1}`)),
    ])
    for (const node of lab.nodes) {
      await until(`${node} has an address in the exposed network`,
        async () => (await lab.out(node, 'ip', '-br', 'address')).includes('fd00:61::'))
      this.ingressAddresses.set(node, await ingressAddressOf(lab, node))
    }
    for (const host of [...lab.nodes, 'client']) {
      await lab.sh(host, `echo ${EPHEMERAL_PORTS} >/proc/sys/net/ipv4/ip_local_port_range`)
      lab.start(host, ...peers.command(host, host, host === 'client' ? PORT : NODE_PORT))
    }
    for (const group of ['app1', 'app2', 'box1', 'box2', 'client', ...lab.nodes]) await this.#untilRunning(group, 1)
    for (const name of SERVICES) {
      const { protocol, published } = this.#portsOf(name).at(-1)!
      for (const node of lab.nodes) await untilSteered(lab, node, published, protocol)
      await untilPublished6(lab, published, protocol)
    }
    await this.#settle()
  }

  /** Whether a daemon has handed over since then, which may drop packets. */
  hasHandedOver(sinceMs: number): boolean {
    return this.#handoverEndMs > sinceMs
  }

  scale(): Promise<void> {
    this.#replicas = this.#replicas === 2 ? 3 : 2
    return this.#change(`scale web to ${this.#replicas}`, 'web', async () => {
      await this.lab.client('node1').updateService('web', { replicas: this.#replicas })
      await this.#untilServing('web')
    })
  }

  update(name: string): Promise<void> {
    return this.#change(`update ${name}`, name, async () => {
      await this.lab.client('node1').updateService(name, { envAdd: [`VERSION=${this.peers.all.length}`] })
      await untilUpdate(this.lab, 'node1', name, 'completed')
      await this.#untilServing(name)
    })
  }

  restart({ name, node }: Container, how: 'restart' | 'crash'): Promise<void> {
    return this.#change(`${how} ${name}`, name, async () => {
      const old = this.peers.running(name)[0]!
      if (how === 'crash') await old.call('crash').catch(() => {})
      else await this.#docker(node, 'POST', `/containers/${name}/restart?t=0`)
      await until(`${name} runs again`, async () => {
        if (!old.hasStopped || this.peers.running(name).length === 0) return false
        const { State } = JSON.parse(await this.#docker(node, 'GET', `/containers/${name}/json`))
        return State.Status === 'running'
      })
    })
  }

  /** The next daemon is that of this tree, whichever ran before. */
  handOver(node: string): Promise<void> {
    return this.#change(`planned restart of ${node}`, undefined, async () => {
      this.#handoverEndMs = Infinity
      const priority = this.lab.start(node, 'sh', '-c', FAVOR_STANDBY)
      await this.lab.daemon(node, 'planned-restart').finally(() => priority.stop())
      const resumption = (await this.lab.log(node)).split('\n').findLast(line => line.includes('forwarding resumed'))
      if (!resumption?.includes('"from":"standby"')) throw new Error(`no standby forwarded for ${node}: ${resumption}`)
      await untilWhole(this.lab)
      this.#handoverEndMs = performance.now()
    })
  }

  async #change(what: string, group: string | undefined, make: () => Promise<void>): Promise<void> {
    this.journal.note(`begin: ${what}`)
    this.#changing = group
    for (const peer of this.ready) peer.isLeaving ||= peer.group === group && group !== 'web'
    await make()
    await this.#settle()
    this.#changing = undefined
    this.journal.note(`end: ${what}`)
  }

  async #settle(): Promise<void> {
    await untilEqual(this.lab)
    for (const peer of this.peers.all) {
      if (peer.hasStopped) peer.replacedMs = Math.min(peer.replacedMs, performance.now())
    }
    this.ready = this.peers.running()
  }

  #portsOf(name: string) {
    return PUBLISHED.filter(({ service }) => service === name).flatMap(({ mode, published, source }) =>
      PROTOCOLS.map(protocol => ({ mode, published, source, protocol, target: PORT }))
    )
  }

  async #createService(name: string): Promise<void> {
    const mode: ServiceCreate = name === 'web' ? { replicas: this.#replicas } : { mode: 'global' }
    await this.lab.client('node1').createService({
      name,
      ...mode,
      command: ['sh', '-c', `exec ${this.peers.command(name, '$NODE', PORT).join(' ')}`],
      env: ['NODE={{.Node.Hostname}}'],
      sysctls: SYSCTLS,
      networks: NETWORKS.map(network => ({ network: network.name })),
      ports: this.#portsOf(name),
      update: { parallelism: 0, monitorMs: 0, order: name === 'web' ? 'start-first' : 'stop-first' },
    })
    await this.#untilServing(name)
    this.vips.set(name, (await serviceOf(this.lab, 'node1', name)).vips.map(({ address }) => address.split('/')[0]!))
  }

  async #untilServing(name: string): Promise<void> {
    const count = name === 'web' ? this.#replicas : this.lab.nodes.length
    await untilConverged(this.lab, name, count)
    await this.#untilRunning(name, count)
  }

  async #untilRunning(group: string, count: number): Promise<void> {
    await until(`${group} has ${count} peers`, () => this.peers.running(group).length === count)
  }

  async #runTask(node: string, name: string): Promise<void> {
    await this.lab.client(node).runTask({
      name,
      command: this.peers.command(name, node, PORT),
      labels: { guarded: String(GUARDED.includes(name)) },
      sysctls: SYSCTLS,
      networks: NETWORKS.map(network => ({ network: network.name })),
    })
  }

  async #createContainer({ name, network, node }: Container): Promise<void> {
    await loadBox(this.lab, node, 'box:1', {})
    const byPort = (value: object) => Object.fromEntries(PROTOCOLS.map(protocol => [`${PORT}/${protocol}`, value]))
    await this.#docker(node, 'POST', `/containers/create?name=${name}`, {
      Image: 'localhost/box:1',
      Cmd: this.peers.command(name, node, PORT),
      Labels: { guarded: String(GUARDED.includes(name)) },
      ExposedPorts: byPort({}),
      HostConfig: {
        Binds: ['/usr:/usr:ro', `${this.peers.directory}:${this.peers.directory}`],
        NetworkMode: network,
        PortBindings: byPort(CONTAINER_PORTS.map(port => ({ HostPort: String(port) }))),
        RestartPolicy: { Name: 'always' },
        Sysctls: SYSCTLS,
      },
    })
    await this.#docker(node, 'POST', `/containers/${name}/start`)
  }

  #docker(node: string, method: string, path: string, body?: object): Promise<string> {
    const socketPath = this.lab.path(node, '/run/tapmesh/docker.sock')
    const headers = { 'content-type': 'application/json' }
    return new Promise((resolve, reject) => {
      request({ socketPath, method, path: `/v1.44${path}`, headers, agent: false }, async response => {
        const content = await text(response)
        if (response.statusCode! < 300) resolve(content)
        else reject(new Error(`${method} ${path}: ${response.statusCode} ${content}`))
      }).on('error', reject).end(JSON.stringify(body))
    })
  }
}
