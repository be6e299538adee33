// Nodes that are down: whether their host responds, whether their daemon does, and what keeps it out.
import { connect } from 'node:net'
import { familyOf, parseHostPort } from '../../../../base/ip.ts'
import { formatMeshAddress, hostOf, MESH_PORT } from '../../../../cluster/mesh/address.ts'
import { needsMajority, shortList } from '../../../../cluster/services/placement/minority.ts'
import { nodeArgument, removalWarning } from '../../../../cluster/services/placement/node-removal.ts'
import type { NodeView } from '../../../orchestrator/membership/views.ts'
import { meshAddressFor } from '../../../store/records/addresses.ts'
import { lacksMajority } from '../../../store/records/majority.ts'
import { type Check, described, type DoctorParts, findingsOf, IN_NO_CLUSTER, NAME_IN_USE,
  type Problem } from '../check.ts'
import { responsivenessOf, stalledProblem, watchOwnLag } from '../responsiveness.ts'
import { refusedProblem } from '../unanswered.ts'
import { exclusionProblem } from './membership.ts'

const NAME = 'nodes'
/** The timeout for a host that does not respond at all. */
const ANSWER_MS = 2000
const WITHOUT_MAJORITY = 'that needs a majority of the managers; if they are gone for good, first run on a manager: '
  + 'tapmesh init --force-new-cluster'

type Answer = 'daemon' | 'refused' | 'silent'

export const nodes: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const { cluster } = parts
    if (parts.state.link === null) return IN_NO_CLUSTER
    const { records } = parts.state.link
    if (cluster.view()?.nameHolder !== undefined) return NAME_IN_USE
    const isSelfLate = watchOwnLag(parts)
    const all = cluster.nodes()
    const asked = absentNodes(cluster)
    const own = all.find(node => node.self)
    const main = hostOf(own?.mesh ?? parts.plane.underlay.address)
    const local = new Map(cluster.peers().filter(({ usesLocal }) => usesLocal).map(peer => [peer.id, peer.localMesh]))
    let isManagerUp = false
    const running = new Set<string>()
    const found = await Promise.all(asked.map(async ({ diskFault, id, name, restartSecondsLeft, role, status }) => {
      if (diskFault !== undefined) {
        running.add(id)
        return [] // the check of the disks reports it
      }
      if (restartSecondsLeft !== undefined) return [{ node: name, ...restartWords(name, restartSecondsLeft) }]
      const warning = removalWarning([{ id, name }], records.facts.volumesOn)
      const command = `tapmesh node rm ${nodeArgument({ id, name }, all)}`
      const replacement = status === 'Down' ? all.find(node => node.name === name && node.status !== 'Down') : undefined
      if (replacement !== undefined) {
        return [{ node: name, text: `node ${id} is down, and node ${replacement.id} has replaced it under the same name`,
          mend: `${warning}to remove the old node, run: ${command}` }]
      }
      const mesh = local.get(id) ?? formatMeshAddress(meshAddressFor(records.nodes.get(id)!, familyOf(main)))
      const self = familyOf(hostOf(mesh)) === 6 ? own?.address6 ?? main : main
      let answer = await call(mesh, signal)
      const removal = `${warning}if it is gone permanently, run: ${command}`
      const excluded = answer === 'daemon' && status === 'Down'
        ? await exclusionProblem(parts, { id, name, removal, target: parseHostPort(mesh, MESH_PORT) }, signal) : null
      if (answer === 'daemon' && (excluded === 'stalled' || excluded?.isStranger !== true)) running.add(id)
      isManagerUp ||= running.has(id) && role === 'manager'
      if (excluded === 'stalled') return [stalledProblem(parts, { id, name }, isSelfLate())]
      if (answer === 'daemon' && excluded === null) {
        // Gossip counts as blocked only if the daemon keeps responding while the node stays down.
        const isDown = (): boolean => cluster.nodes().some(node => node.id === id && node.status === 'Down')
        const response = await responsivenessOf(parts, id, signal, () => isDown() || silentPeers(cluster).has(id))
        if (response === 'stalled' || (isDown() && isSelfLate())) {
          return [stalledProblem(parts, { id, name }, isSelfLate())]
        }
        if (!isDown()) return []
        if (response !== 'prompt') answer = response === 'refused' ? 'refused' : 'silent'
      }
      const place = { address: hostOf(mesh), mesh, name, ownPort: parts.config.mesh.port, self }
      const { mend, text } = excluded ?? downWords(answer, place, removal)
      return [{ node: name, text, mend }]
    }))
    // A daemon that has just started may have found the others meanwhile.
    const stillAbsent = new Set(absentNodes(cluster).map(({ id }) => id))
    const unheard = asked.filter(({ id, status }) => status !== 'Restarting' && stillAbsent.has(id))
    const isMinority = needsMajority(records.facts.onPartition, records.facts.nodes) && unheard.length * 2 >= all.length
    const gone = unheard.filter(({ id }) => !running.has(id))
    const minority = !isMinority ? [] : [minorityProblem(unheard, all.length,
      gone.length * 2 < all.length ? null : removalWarning(gone, records.facts.volumesOn))]
    // A node that is stalled, or gets no gossip, regards managers as down although they are running.
    const note = lacksMajority(records) && !isManagerUp ? `\n${WITHOUT_MAJORITY}` : ''
    return findingsOf(NAME, parts, [...found.flat(), ...minority].map(problem =>
      problem.mend.includes('tapmesh node rm') ? { ...problem, mend: problem.mend + note } : problem))
  },
}

/** Includes nodes that have just fallen silent, and have not been declared dead yet. */
function absentNodes(cluster: DoctorParts['cluster']): NodeView[] {
  const silent = silentPeers(cluster)
  return cluster.nodes().filter(({ id, status }) => status !== 'Ready' || silent.has(id))
}

function silentPeers(cluster: DoctorParts['cluster']): ReadonlySet<string | null> {
  return new Set(cluster.peers().filter(({ doubtful, state }) => doubtful || state === 'suspect').map(({ id }) => id))
}

type Place = Readonly<{ address: string; mesh: string; name: string; ownPort: number; self: string }>

/** @param warning null: enough daemons are running, so no node needs to be removed */
function minorityProblem(unheard: readonly NodeView[], total: number, warning: string | null): Problem {
  const steps = Map.groupBy(unheard, ({ diskFault }) => diskFault === undefined ? 'reconnect' : 'repair the disk of')
  const mend = [...steps].map(([step, all]) => `${step} ${shortList(all.map(({ name }) => name).sort())}`).sort()
    .join(' and ')
  return {
    text: `this node has no majority of nodes (${total - unheard.length} of ${total}): it restarts its own service tasks, `
      + 'but starts no others',
    mend: warning === null ? mend : `${warning}${mend}, or remove nodes that are gone for good: tapmesh node rm NODE`,
  }
}

function restartWords(name: string, seconds: number): Problem {
  return { text: `the daemon is restarting; its tasks are moved if it is not back in ${seconds} s`, severity: 'warning',
    mend: `wait, or run: systemctl status tapmesh   # on ${name}` }
}

/** @param removal how to remove the node */
export function downWords(answer: Answer, { address, mesh, name, ownPort, self }: Place, removal: string): Problem {
  const port = mesh.split(':').at(-1)
  switch (answer) {
    case 'daemon': return { text: `the node is marked down, but its daemon responds on TCP port ${port}: `
      + `UDP port ${port} is blocked`, mend: `allow UDP port ${port} between ${address} and ${self}` }
    case 'refused': return refusedProblem(name, mesh, ownPort)
    default: return { text: `the node is down: ${address} does not respond on TCP port ${port}`,
      mend: `if the host and its daemon are running, allow TCP and UDP port ${port} between ${address} and ${self}\n`
        + 'if its address has changed, run: tapmesh join NEW_ADDRESS\n'
        + `otherwise start it; ${removal}` }
  }
}

/** @param place the node's gossip address for UDP and TCP, such as "192.168.56.12:7946" */
export async function call(place: string, signal: AbortSignal): Promise<Answer> {
  const { promise, resolve } = Promise.withResolvers<Answer>()
  const socket = connect({ host: hostOf(place), port: Number(place.split(':').at(-1)) })
  socket.setTimeout(ANSWER_MS, () => resolve('silent'))
  socket.on('connect', () => resolve('daemon'))
  socket.on('error', error => resolve('code' in error && error.code === 'ECONNREFUSED' ? 'refused' : 'silent'))
  const stop = (): void => resolve('silent')
  signal.addEventListener('abort', stop, { once: true })
  try {
    return await promise
  } finally {
    signal.removeEventListener('abort', stop)
    socket.destroy()
  }
}
