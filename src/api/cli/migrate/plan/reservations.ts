// Finds the nodes on which the slots of a plan and the tasks of tapmesh would reserve more than there is.
import { octetsText } from '../../../../base/text.ts'
import type { Client, ServiceView } from '../../../client.ts'
import { hasLocalData } from '../engine.ts'
import { runningSlotsOf } from '../record.ts'
import type { Findings } from './findings.ts'
import type { PairedHost } from './hosts.ts'
import type { PlannedService } from './services.ts'

const RESOURCES = [
  { reserved: 'reserveMemoryOctets', total: 'memoryOctets', text: (bytes: number) => `${octetsText(bytes)} of memory` },
  { reserved: 'reserveNanoCpus', total: 'nanoCpus', text: (nanoCpus: number) => `${nanoCpus / 1e9} CPUs` },
] as const

type Amounts = Readonly<Partial<Record<typeof RESOURCES[number]['reserved'], number | undefined>>>

/** What one task reserves. A planned one is bound if it cannot start on another node. */
type Claim = Readonly<
  { service: string; node: string | undefined; amounts: Amounts; kind: 'present' | 'bound' | 'free' }
>

/** @param planned those that tapmesh does not have yet @param own the services of tapmesh */
export async function checkReservations(client: Client, planned: readonly PlannedService[], own: readonly ServiceView[],
  hosts: readonly PairedHost[], { notes, problems }: Findings): Promise<void> {
  const claims = planned.flatMap(service => plannedClaims(service, hosts)).filter(({ amounts }) => reservesAny(amounts))
  if (claims.length === 0) return
  for (const { name, spec } of own) {
    const amounts = spec.resources ?? {}
    for (const { desired, node } of reservesAny(amounts) ? await client.serviceTasks(name) : []) {
      if (desired === 'running') claims.push({ service: name, node: node?.id, amounts, kind: 'present' })
    }
  }
  for (const { node } of hosts) {
    for (const { reserved, text, total } of RESOURCES) {
      const here = claims.filter(claim => claim.node === node.id && Boolean(claim.amounts[reserved]))
      const sum = here.reduce((all, { amounts }) => all + amounts[reserved]!, 0)
      if (node.resources === null || sum <= node.resources[total]) continue
      const names = [...new Set(here.map(({ service }) => service))].sort().join(', ')
      const lack = `node ${node.name}: ${names} would reserve ${text(sum)}, but it has ${text(node.resources[total])}`
      if (here.some(({ kind }) => kind === 'bound')) problems.push(`${lack}; lower a reservation, or move a service`)
      else if (here.some(({ kind }) => kind === 'free')) notes.push(`${lack}, so slots change their node or wait`)
    }
  }
}

const reservesAny = (amounts: Amounts): boolean => RESOURCES.some(({ reserved }) => Boolean(amounts[reserved]))

function plannedClaims(service: PlannedService, hosts: readonly PairedHost[]): Claim[] {
  const { record, request, spec } = service
  return runningSlotsOf(service).map(slot => {
    const id = spec.Mode.Global ? slot : record.nodes[Number(slot) - 1]
    return { service: spec.Name, node: hosts.find(({ swarm }) => swarm.ID === id)?.node.id,
      amounts: request.resources ?? {}, kind: spec.Mode.Global || hasLocalData(spec) ? 'bound' : 'free' }
  })
}
