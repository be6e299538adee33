// What tests of services ask of a lab.
import { text as textOf } from 'node:stream/consumers'
import { NotFoundError } from '../../src/api/client.ts'
import { ENDED_STATES } from '../../src/cluster/services/rows.ts'
import type { BalancedView } from '../../src/daemon/network/lb/views.ts'
import type { ServiceTaskView, ServiceView } from '../../src/daemon/orchestrator/services/views.ts'
import type { TaskView } from '../../src/daemon/runtime/tasks/views.ts'
import { untilEqual } from './cluster.ts'
import type { Lab } from './lab.ts'
import { until } from './wait.ts'

export const servicesOf = (lab: Lab, node: string) => lab.api<ServiceView[]>(node, 'services')
export const serviceOf = (lab: Lab, node: string, name: string) =>
  lab.api<ServiceView>(node, `services/${name}`)

/** Those that have not ended, on nodes that are here. */
export async function liveTasksOf(lab: Lab, node: string, name: string):
  Promise<ServiceTaskView[]> {
  return (await lab.api<ServiceTaskView[]>(node, `services/${name}/tasks`))
    .filter(task => task.state === 'running' && task.desired === 'running' && !task.isAway)
}

/** For `until`: a service that was created elsewhere may not have reached the node yet. */
function notYetKnown(error: unknown): null {
  if (error instanceof NotFoundError) return null
  throw error
}

/** Two nodes may claim a slot at once, and then both tasks run for a moment. */
const fillSlots = (tasks: readonly ServiceTaskView[], count: number): boolean =>
  tasks.length === count && new Set(tasks.map(({ slot }) => slot)).size === count

/** Waits until so many tasks of a service run, as `node` sees it; answers them. */
export function untilRunning(lab: Lab, node: string, name: string, count: number,
  timeoutMs?: number): Promise<ServiceTaskView[]> {
  return until(`${count} tasks of ${name} run`, async () => {
    const tasks = await liveTasksOf(lab, node, name).catch(notYetKnown)
    return tasks !== null && fillSlots(tasks, count) && tasks
  }, timeoutMs)
}

/**
 * Waits until all nodes know that `count` tasks of a service run, and that no other is starting or stopping. Unlike
 * those of `untilRunning`, none of these can still lose its slot.
 */
export function untilConverged(lab: Lab, name: string, count: number, timeoutMs?: number): Promise<ServiceTaskView[]> {
  const look = async (): Promise<ServiceTaskView[] | null> => {
    const all = await lab.client('node1').serviceTasks(name).catch(notYetKnown) ?? []
    const tasks = all.filter(({ state }) => !ENDED_STATES.some(ended => ended === state))
    const isRunning = tasks.every(({ desired, state }) => state === 'running' && desired === 'running')
    return isRunning && fillSlots(tasks, count) ? tasks : null
  }
  return until(`${name} has converged to ${count} tasks`, async () => {
    const before = await look()
    if (before === null) return null
    await untilEqual(lab)
    const after = await look()
    return after !== null && after.every(({ id }, n) => id === before[n]!.id) && after
  }, timeoutMs)
}

/** Where in the lab a task of a service runs: "node1/TASK". */
export async function placeOf(lab: Lab, { id, node }: ServiceTaskView): Promise<string> {
  const tasks = await lab.api<TaskView[]>(node!.name, 'tasks')
  const found = tasks.find(one => one.name.endsWith(id))!
  return `${node!.name}/${found.netns.replace(/^tm-/, '')}`
}

/** The ports that a node leads to the packet path, such as "8080/tcp" and "127.0.0.1:9000-9100/udp". */
export async function steeredPorts(lab: Lab, node: string, flag: '-4' | '-6' = '-4'): Promise<string[]> {
  const family = flag === '-4' ? 'ip' : 'ip6'
  const { stdout } = await lab.run(node, 'nft', '-n', 'list', 'chain', family, 'tapmesh_ports', 'prerouting')
  return [...stdout.matchAll(/(?:daddr (\S+) )?(tcp|udp) dport \{? ?([^a-z}]+)/g)].flatMap(([, address, protocol, ports]) =>
    ports!.split(',').map(port => `${address === undefined ? '' : `${address}:`}${port.trim()}/${protocol}`))
}

/** Waits until this node leads the port to the packet path. */
export async function untilSteered(lab: Lab, node: string, port: number,
  protocol = 'tcp', flag: '-4' | '-6' = '-4'): Promise<void> {
  await until(`${node} leads ${port}/${protocol} to us`, async () => {
    const isSteered = (await steeredPorts(lab, node, flag)).some(text => {
      const [, first, last = first, kind] = /(\d+)(?:-(\d+))?\/(\w+)$/.exec(text)!
      return kind === protocol && Number(first) <= port && port <= Number(last)
    })
    // 0.1.0 has a routing rule, which takes effect once the rule for local addresses is behind it.
    return isSteered || (await lab.out(node, 'ip', flag, 'rule')).split('lookup local')[0]!
      .includes(`ipproto ${protocol} dport ${port} lookup 4096`)
  })
}

/** Waits until `nodes` lead published ports to so many tasks of the service. */
export async function untilLed(lab: Lab, service: string, tasks: number,
  nodes = lab.nodes): Promise<void> {
  for (const node of nodes) {
    await until(`${node} leads to ${tasks} tasks of ${service}`, async () => {
      const all = await lab.api<BalancedView[]>(node, 'lb/services')
      const found = all.find(one => one.service === service && one.network === 'ingress')
      return found?.backends.filter(({ weight }) => weight > 0).length === tasks
    })
  }
}

/** Waits until no node sends new connections to this task. */
export async function untilNotLed(lab: Lab, task: ServiceTaskView): Promise<void> {
  for (const node of lab.nodes) {
    await until(`${node} sends no new connections to ${task.name}`, async () => (await lab.client(node).balanced())
      .every(({ backends }) => backends.every(backend => !backend.task.endsWith(task.id) || backend.weight === 0)))
  }
}

/** Waits until the update or rollback to the newest version that `node` knows is in `state`. */
export async function untilUpdate(lab: Lab, node: string, name: string, state: string): Promise<void> {
  await until(`the update of ${name} is ${state}`, async () => {
    const { generation, update } = await serviceOf(lab, node, name)
    return update?.generation === generation && update.state === state
  })
}

/** Runs the CLI once every node has received the changes made so far. */
export async function tapmeshInSync(lab: Lab, node: string, ...words: string[]): Promise<string> {
  await untilEqual(lab)
  return lab.tapmesh(node, ...words)
}

/** The output of a task so far, without surrounding white space. */
export async function taskOutput(lab: Lab, node: string, name: string): Promise<string> {
  return (await textOf(lab.client(node).taskLog(name))).trim()
}

/** The output of a service's tasks so far, one entry per line. */
export async function serviceOutput(lab: Lab, node: string, name: string): Promise<string[]> {
  const lines: string[] = []
  for await (const one of lab.client(node).serviceLogs(name)) if ('line' in one) lines.push(one.line)
  return lines
}
