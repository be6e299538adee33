// Starts containers, tasks and host processes that run peer.py, and records their layout and who reaches whom.
import { join } from 'node:path'
import type { Running } from '../harness/running.ts'
import { BOX } from './images.ts'
import type { Side } from './side.ts'

/**
 * `fragments`: a datagram that exceeds the MTU. `second-port`: the reply comes from a new socket on the address at which
 * the request arrived. `unconnected`: the client accepts a UDP reply from any address.
 */
type Kind = 'tcp' | 'udp' | 'fragments' | 'second-port' | 'unconnected'
/** The client is a host of the lab, or a container or service of this object. */
type Path = readonly [client: string, host: string, port?: number, kinds?: readonly Kind[]]

export const NODE1 = '192.168.56.11'
export const NODE2 = '192.168.56.12'
export const CLIENT = '192.168.56.1'
export const INET = '198.51.100.8'
export const EVERY_KIND: readonly Kind[] = ['tcp', 'udp', 'fragments', 'second-port']
/** For a container that sends to the host's address: a wildcard UDP socket there replies from the gateway's address. */
export const VIA_HOST: readonly Kind[] = ['tcp', 'unconnected']

const PORT = 7000
const SCRIPT = join(import.meta.dirname, 'peer.py')
const PEER = ['/usr/bin/python3', SCRIPT]
const MOUNTS = ['/usr', SCRIPT].map(path => `--mount type=bind,source=${path},target=${path},readonly`).join(' ')
const PATIENCE_SECONDS = 20

/** The options of `docker run` that publish the server's TCP and UDP port. @param at "PORT" or "ADDRESS:PORT" */
export const publish = (at: number | string): string => `-p ${at}:${PORT} -p ${at}:${PORT}/udp`

/** The same for a service. */
export function publishOnHost(port: number): string {
  return ['tcp', 'udp'].map(protocol => `-p mode=host,published=${port},target=${PORT},protocol=${protocol}`).join(' ')
}

export class Traffic {
  readonly #side: Side
  readonly #containers = new Map<string, Readonly<{ node: string; id: string }>>()
  readonly #services: string[] = []
  readonly #networks: string[] = []
  readonly #processes: Running[] = []

  constructor(side: Side) {
    this.#side = side
  }

  /** @param networks the options of `docker network create`, by name */
  async createNetworks(networks: Readonly<Record<string, string>>): Promise<void> {
    for (const [name, options] of Object.entries(networks)) {
      await this.#side.sh(`docker network create ${options} ${name}`)
      this.#networks.push(name)
    }
  }

  /** Starts a container with a server, and waits until it listens. */
  async run(name: string, options: string, { node = 'node1', port = PORT } = {}): Promise<void> {
    this.#containers.set(name, { node, id: name })
    await this.#side.sh(`on ${node} docker run -d --name ${name} ${MOUNTS} ${options} ${BOX} \
      ${PEER.join(' ')} serve ${name} ${port}`)
    await this.#untilListens(name, port)
  }

  /** The same for a service with one task. */
  async createService(name: string, options: string, node = 'node1'): Promise<void> {
    this.#services.push(name)
    await this.#side.sh(`create -d --name ${name} --constraint node.hostname==${node} ${MOUNTS} ${options} ${BOX} \
      ${PEER.join(' ')} serve ${name} ${PORT}`)
    await this.#side.reach(name, () => this.#side.states(name), '1 running')
    await this.#side.reach(name, () => this.#side.sh(`on ${node} task ${name}`), 'ID')
    this.#containers.set(name, { node, id: await this.#side.sh(`on ${node} task ${name}`) })
    await this.#untilListens(name, PORT)
  }

  async serveOnHosts(...hosts: string[]): Promise<void> {
    for (const host of hosts) {
      this.#processes.push(this.#side.lab.start(host, ...PEER, 'serve', host, String(PORT)))
      await this.#untilListens(host, PORT)
    }
  }

  /** Runs a command in a container or on a host. */
  async exec(where: string, ...words: string[]): Promise<string> {
    const container = this.#containers.get(where)
    if (container === undefined) return (await this.#side.lab.out(where, ...words)).trim()
    return this.#side.sh(`on ${container.node} docker exec ${container.id} ${words.join(' ')}`)
  }

  /** The address of an interface; for "default", of the one with the default route. */
  async address(container: string, device = 'eth0'): Promise<string> {
    const ip = async (...words: string[]) =>
      JSON.parse(await this.exec(container, '/usr/bin/ip', '-j', '-4', ...words))[0]
    return device === 'default'
      ? (await ip('route', 'get', INET)).prefsrc
      : (await ip('address', 'show', device)).addr_info[0].local
  }

  /** Checks the interfaces, the routes and the address of the hostname. */
  async layout(name: string, container: string): Promise<void> {
    const networks = await this.#side.get<any[]>('networks', this.#containers.get(container)!.node)
    // peer.py calls every other subnet "egress". In tapmesh, the default bridge and the gateway bridge are one.
    const subnets = networks.filter(({ Name }) => !['bridge', 'docker_gwbridge', 'tapmesh_gwbridge'].includes(Name))
      .flatMap(({ Name, IPAM }) => (IPAM.Config ?? []).map(({ Subnet }: any) => `${Name}=${Subnet}`))
    const layout = JSON.parse(await this.exec(container, ...PEER, 'layout', ...subnets))
    for (const [part, value] of Object.entries(layout)) this.#side.check(`${name}, ${part}`, value)
  }

  /** Checks paths that carry traffic on at least one side. Each client tries again until it has a reply. */
  async reaches(paths: Readonly<Record<string, Path>>): Promise<void> {
    await this.#check(paths, PATIENCE_SECONDS)
  }

  /** Checks how paths fail that carry no traffic on either side. Call it after `reaches` has shown that both ends work. */
  async misses(paths: Readonly<Record<string, Path>>): Promise<void> {
    await this.#check(paths, 0)
  }

  async removeAll(): Promise<void> {
    await Promise.all(this.#processes.map(running => running.stop('SIGKILL')))
    for (const [name, { node }] of [...this.#containers].toReversed()) {
      if (!this.#services.includes(name)) await this.#side.sh(`on ${node} docker rm --force ${name}`)
    }
    if (this.#services.length > 0) await this.#side.remove(...this.#services)
    const remove = () => this.#side.run(`docker network rm --force ${this.#networks.join(' ')}`)
    await this.#side.reach('the removal of the networks', async () => (await remove()).code, '0')
  }

  async #check(paths: Readonly<Record<string, Path>>, seconds: number): Promise<void> {
    const results = await Promise.all(Object.values(paths).map(path => this.#ask(path, seconds)))
    for (const [index, name] of Object.keys(paths).entries()) this.#side.check(name, results[index])
  }

  #ask([client, host, port = PORT, kinds = ['tcp', 'udp']]: Path, seconds: number): Promise<string> {
    return this.exec(client, ...PEER, 'ask', host, String(port), String(seconds), ...kinds)
  }

  async #untilListens(where: string, port: number): Promise<void> {
    await this.#side.reach(`${where} listens`, () => this.#ask([where, '127.0.0.1', port], 1), /^\S+ sees /)
  }
}

/** A scenario whose containers, services and networks are removed after it. */
export function withTraffic(scenario: (traffic: Traffic, side: Side) => Promise<void>) {
  return async (side: Side): Promise<void> => {
    const traffic = new Traffic(side)
    try {
      await scenario(traffic, side)
    } finally {
      await traffic.removeAll()
    }
  }
}
