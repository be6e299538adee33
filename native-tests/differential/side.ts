// One side of the comparison: a cluster that a scenario drives with the docker CLI, and what the scenario observed there.
import { askJson } from '../../src/api/http-client.ts'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import type { Lab } from '../harness/lab.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { normalized } from './results.ts'

export type Task = Readonly<{
  ID: string
  Slot?: number
  NodeID?: string
  DesiredState: string
  Status: Readonly<{ State: string; Err?: string; ContainerStatus?: { ContainerID?: string; ExitCode?: number } }>
  NetworksAttachments?: readonly Readonly<{ Addresses: readonly string[] }>[]
}>

const SEPARATOR = '--- next probe'
const TIMEOUT_MS = 2 * DEADLINE_MS

/**
 * The functions of every script. `create` and `update` wait until the service has converged, unless they get `-d`.
 * `on NODE COMMAND…` sends a command to another node, and `task SERVICE` prints a container of that service on this one.
 */
const FUNCTIONS = `
  create() { docker service create --quiet --no-resolve-image --update-monitor 1s --rollback-monitor 1s "$@" >/dev/null; }
  update() { docker service update --quiet --no-resolve-image "$@" >/dev/null; }
  scale() { update --replicas "$2" "$1" "\${@:3}"; }
  deploy() { docker stack deploy --detach=true --resolve-image never -c - "$@"; }
  on() { local host=HOST_$1; DOCKER_HOST=\${!host} "\${@:2}"; }
  task() { docker ps --quiet --latest --filter status=running --filter "label=com.docker.swarm.service.name=$1"; }`

export class Side {
  readonly lab: Lab
  readonly results = new Map<string, string>()
  readonly errors: string[] = []
  readonly #socket: string
  readonly #engine: string

  /**
   * @param socket the Docker API in each node
   * @param engine the directory of Docker Engine, whose CLI both sides use
   */
  constructor(lab: Lab, socket: string, engine: string) {
    this.lab = lab
    this.#socket = socket
    this.#engine = engine
  }

  /** Runs a Bash script against node1, in which the first failure ends it. */
  run(script: string): Promise<ExecResult> {
    const hostOf = (node: string) => `unix://${this.lab.path(node, this.#socket)}`
    return exec(['env', '-i', `PATH=${this.#engine}/usr/bin:/usr/bin:/bin`, `DOCKER_HOST=${hostOf('node1')}`,
      `DOCKER_CONFIG=${this.lab.path('client', '/run/docker-cli')}`,
      ...this.lab.nodes.map(node => `HOST_${node}=${hostOf(node)}`),
      'bash', '--norc', '-o', 'pipefail', '-ec', `exec </dev/null; ${FUNCTIONS}\n${script}`], TIMEOUT_MS)
  }

  /** Runs a script that must succeed. @returns its trimmed stdout */
  async sh(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(script)
    if (code !== 0) throw new Error(`${script}: exit ${code}: ${stderr}${stdout}`)
    return stdout.trim()
  }

  /** The response to a GET request of the Docker API. */
  async get<T = any>(path: string, node = 'node1'): Promise<T> {
    const request = { method: 'GET', path: `/v1.44/${path}`, timeoutMs: DEADLINE_MS } as const
    return await askJson(this.lab.path(node, this.#socket), request) as T
  }

  /** Records a result, which the other side must have too. */
  check(name: string, value: unknown): void {
    if (this.results.has(name)) throw new Error(`two checks have the name "${name}"`)
    this.results.set(name, normalized(value))
  }

  /** Checks what a script prints. It must succeed, so that a mistake in it does not pass as an equal result. */
  async prints(name: string, script: string): Promise<void> {
    this.check(name, await this.sh(script))
  }

  /** Checks the exit code of a script. The wording of errors is not compared. */
  async exits(name: string, script: string): Promise<void> {
    this.check(name, `exit ${(await this.run(script)).code}`)
  }

  /** Checks the output of several scripts in a container, with one `docker exec`. Of stderr, only a failure counts. */
  async probe(container: string, probes: Readonly<Record<string, string>>): Promise<void> {
    const script = Object.values(probes).map(probe => `(${probe}\n) 2>/dev/null || echo failed; echo '${SEPARATOR}'`)
    const output = await this.sh(`docker exec -i ${container} sh <<'PROBES'\n${script.join('\n')}\nPROBES`)
    const parts = output.split(SEPARATOR)
    for (const [index, name] of Object.keys(probes).entries()) this.check(name, parts[index])
  }

  /** Waits until `read` returns an expected result. A pattern can allow a known difference. @returns that result */
  async reach(what: string, read: () => Promise<unknown>, expected: string | RegExp): Promise<string> {
    let last = ''
    await until(what, async () => {
      last = normalized(await read())
      return typeof expected === 'string' ? last === expected : expected.test(last)
    }).catch((error: Error) => {
      throw new Error(`${error.message}: expected ${expected}, but the last result was: ${last}`)
    })
    return last
  }

  /** Checks the result that `reach` waits for. If it does not come, the scenario continues, and fails at its end. */
  async becomes(name: string, read: () => Promise<unknown>, expected: string | RegExp): Promise<void> {
    this.check(name, await this.reach(name, read, expected).catch((error: Error) => this.errors.push(error.message)))
  }

  /** All tasks of a service, by slot. */
  async tasks(service: string): Promise<Task[]> {
    const { ID } = await this.get(`services/${service}`)
    const tasks = await this.get<Task[]>(`tasks?filters=${encodeURIComponent(JSON.stringify({ service: [ID] }))}`)
    return tasks.toSorted((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0))
  }

  async running(service: string): Promise<Task[]> {
    return (await this.tasks(service)).filter(task => task.Status.State === 'running')
  }

  /** How many tasks of a service have each state, such as "1 pending, 2 running". `current` omits the history. */
  async states(service: string, which: 'all' | 'current' = 'current'): Promise<string> {
    const tasks = (await this.tasks(service))
      .filter(({ DesiredState, Status }) => which === 'all' || DesiredState === 'running' || Status.State === 'running')
    return counted(tasks.map(task => task.Status.State))
  }

  /** The nodes of the tasks that should and do run, such as "2 node1, 1 node3". */
  async placement(service: string): Promise<string> {
    const names = new Map((await this.get<any[]>('nodes')).map(node => [node.ID, node.Description?.Hostname]))
    const tasks = (await this.running(service)).filter(task => task.DesiredState === 'running')
    return counted(tasks.map(task => names.get(task.NodeID)))
  }

  /** The numbers of `placement`, for cases in which the nodes are interchangeable, such as "2+1+1". */
  async spread(service: string): Promise<string> {
    return (await this.placement(service)).split(', ').map(part => parseInt(part)).sort((a, b) => b - a).join('+')
  }

  /** Checks how many of the running tasks survive a script, which must wait for its effect. */
  async keeps(name: string, service: string, change: string | (() => Promise<unknown>)): Promise<void> {
    const before = new Set((await this.running(service)).map(task => task.ID))
    await (typeof change === 'string' ? this.sh(change) : change())
    const after = await this.running(service)
    const kept = after.filter(task => before.has(task.ID)).length
    this.check(name, `${kept} kept, ${after.length - kept} new`)
  }

  /** Removes services, and waits until their containers are gone. */
  async remove(...services: string[]): Promise<void> {
    await this.sh(`docker service rm ${services.join(' ')}`)
    await this.untilGone(...services)
  }

  async untilGone(...services: string[]): Promise<void> {
    for (const node of this.lab.nodes) {
      await until(`${node} has no container of ${services.join(', ')}`,
        async () =>
          !(await this.get<any[]>('containers/json?all=1', node))
            .some(({ Labels }) => services.includes(Labels['com.docker.swarm.service.name'])))
    }
  }
}

export function counted(values: readonly string[]): string {
  const groups = Map.groupBy(values.toSorted(), value => value)
  return [...groups].map(([value, { length }]) => `${length} ${value}`).join(', ') || 'none'
}
