// Chooses the volumes to copy. Swarm leaves a volume on every node that a task has visited, so a name may stand for several
// with different data. Only those that the current tasks use are copied, each on its own node.
import { octetsText } from '../../../../base/text.ts'
import { serviceIdOf } from '../../../../cluster/services/rows.ts'
import { fillPlaceholders } from '../../../../cluster/services/spec/placeholders.ts'
import { sampleContext } from '../../../../cluster/services/spec/template-context.ts'
import type { ClusterVolumeView } from '../../../client.ts'
import { namedVolumesOf, type SwarmNode } from '../engine.ts'
import type { VolumeCopy } from '../node/handover.ts'
import type { Findings } from './findings.ts'
import type { PairedHost } from './hosts.ts'
import type { Member } from './services.ts'

type Ids = Readonly<{ service: string; node: string; hostname: string }>

/** A name with the ID of the task is filled with a sample, and so matches no volume. */
function volumeNames({ spec }: Member, slot: number, node: SwarmNode, ids: Ids): string[] {
  const { Node, Service, Task } = sampleContext(spec.Name, spec.Labels ?? {})
  const context = {
    Service: { ...Service, ID: ids.service },
    Node: { ID: ids.node, Hostname: ids.hostname, Platform: node.Description.Platform ?? Node.Platform },
    Task: { ...Task, Slot: spec.Mode.Global ? ids.node : String(slot) },
  }
  const mounts = namedVolumesOf(spec).map(source => ({ type: 'volume' as const, source, target: '/' }))
  return fillPlaceholders({ env: [], mounts }, context).mounts?.map(({ source }) => source!) ?? []
}

const namesInSwarm = (member: Member, slot: number, node: SwarmNode): string[] =>
  volumeNames(member, slot, node, { service: member.swarm.ID, node: node.ID, hostname: node.Description.Hostname })

/** A service without tasks still has the data of its first slot. */
const slotNodesOf = ({ record }: Member): (string | null)[] => (record.nodes.length === 0 ? [null] : record.nodes)

/** All names that the slots may use. */
export function candidateVolumes(member: Member, nodes: readonly SwarmNode[]): string[] {
  return slotNodesOf(member).flatMap((id, n) =>
    nodes.filter(({ ID }) => ID === (id ?? ID)).flatMap(node => namesInSwarm(member, n + 1, node))
  )
}

export type VolumePlan = Readonly<{
  copies: VolumeCopy[]
  /** Those that do not exist yet. */
  pending: VolumeCopy[]
}>

export function planVolumes(members: readonly Member[], hosts: readonly PairedHost[],
  existing: readonly ClusterVolumeView[], findings: Findings): VolumePlan {
  const { notes, problems, steps } = findings
  const copies = chooseCopies(members, hosts)
  const migration = members[0]!.record.id
  const pending: VolumeCopy[] = []
  for (const { node, report } of hosts) {
    for (const { bytes, device, deviceFile, driver, name } of report?.volumes ?? []) {
      const copy = copies.find(one => one.node === node.id && one.from === name)
      const what = `volume ${name} on ${node.name}`
      if (copy === undefined) {
        const isRelated = members.flatMap(({ spec }) => namedVolumesOf(spec)).some(source => mayMatch(source, name))
        if (isRelated) notes.push(`${what}: no current task uses it, so it is not copied`)
        continue
      }
      if (driver !== 'local')
        problems.push(`${what}: its driver "${driver}" is not supported; use a local volume or a bind mount`)
      if (deviceFile !== '') problems.push(`${what}: device files cannot be copied; remove them, such as ${deviceFile}`)
      for (const user of report!.containers.filter(one => one.service === undefined && one.volumes.includes(name))) {
        if (user.isRunning) problems.push(`${what}: container ${user.name} uses it too; stop that container`)
        else notes.push(`${what}: the stopped container ${user.name} keeps the original; do not start it again`)
      }
      if (report!.ownVolumes.some(one => one.name === copy.to)) continue
      pending.push(copy)
      steps.push(device === undefined ? `copy ${what} (${octetsText(bytes)})` : `create ${what}, for ${device}`)
    }
  }
  // A volume on any node would attract a slot, also if Swarm has none of that name.
  const names = new Set([...copies.map(({ to }) => to), ...members.flatMap(({ spec }) => namedVolumesOf(spec))])
  const devices = hosts.flatMap(({ report }) => report?.volumes ?? [])
  for (const { name, node } of existing.filter(one => names.has(one.name))) {
    const own = hosts.find(host => host.node.id === node.id)?.report?.ownVolumes.find(one => one.name === name)
    const isSameStorage = own?.device !== undefined
      && devices.some(one => one.name === name && one.device === own.device)
    // Once tapmesh runs the services, their tasks create further volumes.
    const isOfTasks = own?.migration === undefined && members.some(({ record }) => record.phase === 'starting')
    if (own?.migration === migration || isSameStorage || isOfTasks) continue
    problems.push(`volume ${name} on ${node.name}: tapmesh already has one${
      own?.migration === undefined ? ''
        : ', from an earlier migration'
    }; save what you need of it with \`tapmesh volume export\`, and run `
      + `\`tapmesh volume rm ${name}\` on that node`)
  }
  return { copies, pending }
}

/** Whether the source of a mount can have this value, whatever fills its placeholders. */
export function mayMatch(source: string, name: string): boolean {
  const pattern = source.split(/\{\{.*?\}\}/).map(part => part.replaceAll(/\W/g, '\\$&')).join('.+')
  return new RegExp(`^${pattern}$`).test(name)
}

function chooseCopies(members: readonly Member[], hosts: readonly PairedHost[]): VolumeCopy[] {
  const uses = members.flatMap(member =>
    slotNodesOf(member).flatMap((id, n) =>
      hosts.flatMap(({ node, report, swarm }) => {
        const { Mode, Name } = member.spec
        const targets = volumeNames(member, n + 1, swarm, { service: serviceIdOf(Name), node: node.id,
          hostname: node.name })
        return namesInSwarm(member, n + 1, swarm).flatMap((from, at) => {
          const volume = report?.volumes.find(({ name }) => name === from)
          const slots = id === swarm.ID && Mode.Replicated ? [`${Name}.${n + 1}`] : []
          return volume === undefined ? []
            : [{ node: node.id, from, to: targets[at]!, slots, bytes: volume.bytes, isCurrent: id === swarm.ID,
              isUnplaced: id === null, hasDevice: volume.device !== undefined }]
        })
      })
    )
  )
  // A volume with a device costs nothing, and a task may need it on any node. If no task has a node, Swarm could use any.
  const current = new Set(uses.filter(({ isCurrent }) => isCurrent).map(({ from }) => from))
  const chosen = uses.filter(use => use.isCurrent || use.hasDevice || (use.isUnplaced && !current.has(use.from)))
  return [...Map.groupBy(chosen, ({ node, to }) => `${node}/${to}`).values()].map(same => {
    const { bytes, from, node, to } = same[0]!
    return { node, from, to, bytes, slots: same.flatMap(({ slots }) => slots) }
  })
}
