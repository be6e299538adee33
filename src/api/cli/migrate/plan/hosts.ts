// Pairs each Swarm node with the tapmesh node on the same host, and plans its labels and availability.
import type { NodeView } from '../../../client.ts'
import { hasEnded, type Labels, type SwarmNode } from '../engine.ts'
import type { NodeReport } from '../node/inspect.ts'
import type { Swarm } from '../swarm.ts'
import { type Findings, indented } from './findings.ts'

export type PairedHost = Readonly<{
  swarm: SwarmNode
  /** As it will be, with its labels and availability. */
  node: NodeView
  labelsAdd: Labels
  drains: boolean
  /** null: the node is drained in Swarm, and no job can inspect it. */
  report: NodeReport | null
}>

export const takesJobs = ({ availability, status }: NodeView): boolean =>
  status === 'Ready' && availability === 'Active'

/** @param reports of the tapmesh nodes that take jobs */
export function pairHosts(swarm: Swarm, nodes: readonly NodeView[], reports: ReadonlyMap<NodeView, NodeReport>,
  findings: Findings): PairedHost[] {
  const { notes, problems } = findings
  const hosts = swarm.nodes.flatMap(one => {
    const { Description: { Hostname: name }, ID, Spec, Status } = one
    const node = nodes.find(candidate => reports.get(candidate)?.swarmId === ID)
      ?? nodes.find(candidate => candidate.name === name || candidate.address === Status.Addr)
    const isDrained = Spec.Availability === 'drain'
    const report = node && reports.get(node)
    if (Status.State !== 'ready') {
      problems.push(
        `Swarm node ${name} is ${Status.State}, so it cannot confirm that its tasks have stopped; start it, `
          + `or make sure that it is off and run \`docker node rm ${name}\``,
      )
    } else if (isDrained && swarm.tasks.some(task => task.NodeID === ID && !hasEnded(task))) {
      problems.push(`Swarm node ${name} is drained, but still has tasks; wait until they have stopped`)
    } else if (isDrained) {
      return node === undefined ? [] : [pair(one, node, report?.swarmId === ID ? report : null, findings)]
    } else if (node === undefined) {
      problems.push(`Swarm node ${name} is not in the tapmesh cluster; install tapmesh there and join it`)
    } else if (report === undefined) {
      problems.push(takesJobs(node) ? `tapmesh node ${node.name} runs an older release; upgrade it`
        : node.status === 'Ready'
        ? `tapmesh node ${node.name} takes no tasks; run \`tapmesh node update --availability active ${node.name}\``
        : `tapmesh node ${node.name} is ${node.status.toLowerCase()}; start its daemon`)
    } else if (report.swarmId !== ID) {
      problems.push(
        `tapmesh node ${node.name} cannot reach the engine of Swarm node ${name}; check that its socket has `
          + 'the path of --docker-socket',
      )
    } else return [pair(one, node, report, findings)]
    return []
  })
  // With the same gossip port, one of the two would not have started.
  if (hosts.some(({ report }) => report?.tunnelPort === swarm.tunnelPort)) {
    problems.push(`both systems use UDP port ${swarm.tunnelPort}; set underlay.port to another on all tapmesh nodes`)
  }
  for (const [{ name }] of [...reports].filter(([, { swarmId }]) => !swarm.nodes.some(({ ID }) => ID === swarmId))) {
    notes.push(`node ${name}: it is not in the Swarm and may get tasks, but lacks their local images and bind mounts`)
  }
  return hosts
}

function pair(swarm: SwarmNode, node: NodeView, report: NodeReport | null,
  { notes, problems, steps }: Findings): PairedHost {
  const { Description, Spec } = swarm
  // Constraints on engine.labels read the labels of the node.
  const wanted = Object.entries({ ...Description.Engine?.Labels, ...Spec.Labels })
  const added = wanted.filter(([key]) => !Object.hasOwn(node.labels, key))
  for (const [key, value] of wanted.filter(([key, value]) => (node.labels[key] ?? value) !== value)) {
    problems.push(
      `node ${node.name}: label ${key} is "${value}" in Swarm and "${node.labels[key]}" in tapmesh; make them equal`,
    )
  }
  const drains = Spec.Availability === 'drain' && node.availability !== 'Drain'
  if (added.length > 0) steps.push(`label node ${node.name}: ${added.map(entry => entry.join('=')).join(', ')}`)
  if (Spec.Availability === 'pause') notes.push(`node ${node.name}: it is paused in Swarm, and stays active in tapmesh`)
  if (Spec.Role !== node.role)
    notes.push(`node ${node.name}: it is a ${Spec.Role} in Swarm and a ${node.role} in tapmesh`)
  for (const setting of report?.engineSettings ?? []) notes.push(`node ${node.name}: its Docker engine has ${setting}`)
  const labelsAdd = Object.fromEntries(added)
  return {
    swarm,
    report,
    node: { ...node, labels: { ...node.labels, ...labelsAdd }, ...drains && { availability: 'Drain' } },
    labelsAdd,
    drains,
  }
}

/** Nodes that need the same commands share an entry. */
export function firewallFindings(reports: ReadonlyMap<NodeView, NodeReport>): string[] {
  const blocked = [...reports].filter(([, { firewall }]) => firewall.length > 0)
  return [...Map.groupBy(blocked, ([, { firewall }]) => JSON.stringify(firewall)).values()].map(same => {
    const { firewall } = same[0]![1]
    return `${same.map(([{ name }]) => name).join(', ')}: ${firewall.map(({ reason }) => reason).join('; ')}; `
      + `run these commands there as root, or specify --ignore-firewall:${
        indented([...new Set(firewall.flatMap(({ help }) => help))])
      }`
  })
}
