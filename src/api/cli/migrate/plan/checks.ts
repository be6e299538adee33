// Whatever the daemons could refuse once a plan is being carried out, they are asked beforehand.
import { octetsText } from '../../../../base/text.ts'
import { CONTENTS_MAX } from '../../../../cluster/secrets/limits.ts'
import { JOURNAL_CONFIG } from '../../../../cluster/services/migration-journal.ts'
import { isDockerSocketMount } from '../../../../cluster/services/spec/docker-socket.ts'
import type { Client, ServiceView } from '../../../client.ts'
import { entryOf, type Member } from '../member.ts'
import type { CheckRequest } from '../node/check.ts'
import type { VolumeCopy } from '../node/volumes.ts'
import { runningSlotsOf } from '../record.ts'
import { transferSecrets } from '../secrets.ts'
import type { Session } from '../swarm.ts'
import { type Findings, refusalOf } from './findings.ts'
import { type PairedHost, takesJobs } from './hosts.ts'
import { checkReservations } from './reservations.ts'
import { creationOf, ingressPortsOf, type PlannedService } from './services.ts'
import type { Plan } from './shape.ts'
import { mountsOn, slotsOn } from './slot-mounts.ts'

/** An image is stored as an archive first, and then as layers. */
const IMAGE_SPACE_FACTOR = 2

/** Stopping a service destroys them, which a rollback cannot undo. */
export function checkAnonymousVolumes(members: readonly Member[], hosts: readonly PairedHost[], mayDiscard: boolean,
  { notes, problems }: Findings): void {
  const containers = hosts.flatMap(({ report }) => report?.containers ?? [])
  for (const { spec, swarm } of members) {
    if (!containers.some(one => one.service === swarm.ID && one.isRunning && one.hasAnonymousVolume)) continue
    const text =
      `service ${spec.Name}: Swarm deletes its anonymous volumes when its tasks stop, and they are not copied`
    if (mayDiscard) notes.push(text)
    else
      problems.push(`${text}; save the files that you need with \`docker cp\`, and specify --discard-anonymous-volumes`)
  }
}

export function checkSpace(hosts: readonly PairedHost[], copies: readonly VolumeCopy[], images: Plan['images'],
  { problems }: Findings): void {
  for (const { node, report } of hosts) {
    const bytes = copies.filter(copy => copy.node === node.id).reduce((sum, copy) => sum + copy.bytes, 0)
      + IMAGE_SPACE_FACTOR * (images.get(node)?.bytes ?? 0)
    if (report === null || bytes <= report.freeBytes) continue
    problems.push(`node ${node.name}: the copies need ${octetsText(bytes)}, but the state directory of tapmesh has `
      + `${octetsText(report.freeBytes)} free; free up disk space`)
  }
}

/** Adds to the findings of the plan. @param own the services of tapmesh */
export async function checkBeforeStop(session: Session, plan: Plan, own: readonly ServiceView[]): Promise<void> {
  const { client, journal, nodes } = session
  const { hosts, problems } = plan
  const services = plan.groups.flatMap(group => group.services)
  const fresh = services.filter(({ record, spec }) => {
    const isThere = own.some(({ name }) => name === spec.Name)
    if (isThere && record.phase === 'stopped') {
      problems.push(`service ${spec.Name}: tapmesh already has one; remove it from one of the two systems`)
    }
    return !isThere
  })
  await checkServices(client, fresh, plan)
  await checkReservations(client, fresh, own, hosts, plan)
  await checkContents(client, plan)
  const refusal = services.length === 0 ? null : await refusalOf(() => journal.check(services.map(entryOf)))
  if (refusal !== null) problems.push(`the journal of the migration cannot be stored: ${refusal}`)

  const requests = hosts.filter(({ node, report }) => report !== null && takesJobs(node))
    .map(host => [host.node, requestFor(host, fresh)] as const).filter(([, request]) => request.services.length > 0)
  const [found, unreadable] = await Promise.all([
    nodes.run('checkStart', new Map(requests)),
    // Their relay needs a network that works, and fixing another problem may give them other tasks.
    problems.length > 0 ? null : refusalOf(() => transferSecrets(session, plan.secrets, true)),
  ])
  problems.push(...[...found.values()].flat(), ...unreadable === null ? [] : [unreadable])
}

function requestFor(host: PairedHost, services: readonly PlannedService[]): CheckRequest {
  const needs = services.map(service => ({
    name: service.spec.Name,
    ports: ingressPortsOf(service.record),
    binds: slotsOn(service, host)
      .filter(slot => runningSlotsOf(service).includes(service.spec.Mode.Global ? host.swarm.ID : String(slot)))
      .flatMap(slot => mountsOn(service, slot, host, 'tapmesh'))
      .filter(mount => mount.type === 'bind' && !isDockerSocketMount(mount)),
  }))
  return { node: host.node.name, services: needs.filter(({ binds, ports }) => binds.length + ports.length > 0) }
}

async function checkServices(client: Client, services: readonly PlannedService[],
  { hosts, networks, notes, problems }: Plan): Promise<void> {
  // What is missing has its own entry in the plan.
  const assumed = (
    kind: 'secrets' | 'configs',
  ): string[] => [...new Set(services.flatMap(({ request }) => request[kind]?.map(({ name }) => name) ?? []))]
  const checked = await client.checkServices({
    services: services.map(service => creationOf(service, hosts)),
    networks: networks.map(({ encrypted, gateway, name, subnet, subnet6 }) => ({ name, encrypted, subnet, gateway,
      subnet6 })
    ),
    secrets: assumed('secrets'),
    configs: assumed('configs'),
    ignoreBusyPorts: true,
  })
  problems.push(...checked.problems.map(({ message, service }) => `service ${service}: ${message}`))
  notes.push(
    ...checked.accepted.flatMap(({ service, warnings }) => warnings.map(text => `service ${service}: ${text}`)),
  )
}

async function checkContents(client: Client, { configs, problems, secrets }: Plan): Promise<void> {
  const added = [...secrets.values()].flat().filter(({ isPresent }) => !isPresent)
  const checks = [
    ...configs.map(config => () => client.createConfig({ ...config, dryRun: true })),
    // The nodes check the content.
    ...added.map(({ labels, name }) => () => client.createSecret({ name, labels, data: btoa('-'), dryRun: true })),
  ]
  for (const check of checks) problems.push(...[await refusalOf(check)].filter(text => text !== null))
  const counts = { secret: added.length + (await client.secrets()).length,
    config: new Set([JOURNAL_CONFIG, ...[...configs, ...await client.configs()].map(({ name }) => name)]).size }
  for (const [kind, count] of Object.entries(counts).filter(([, total]) => total > CONTENTS_MAX)) {
    problems.push(`tapmesh would have ${count} ${kind}s, and the limit is ${CONTENTS_MAX}; remove the unused ones with `
      + `\`docker ${kind} rm\`, or specify the stacks to move`)
  }
}
