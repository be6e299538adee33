// Carries out a plan. Everything that can be done while the services run comes first; then one group moves at a time.
import { ConflictError } from '../../../base/errors.ts'
import type { NodeView } from '../../client.ts'
import { advance, entryOf } from './member.ts'
import type { VolumeCopy } from './node/volumes.ts'
import { takesJobs } from './plan/hosts.ts'
import { ingressPortsOf } from './plan/services.ts'
import type { Group, Plan } from './plan/shape.ts'
import { transferSecrets } from './secrets.ts'
import { reportMovedSlots, startAll } from './start.ts'
import { stopAll, waitUntilStopped } from './stop.ts'
import type { Session } from './swarm.ts'

/** No service is affected by it. */
export async function prepare(session: Session, plan: Plan): Promise<void> {
  const { client, nodes, report } = session
  for (const { labelsAdd, node } of plan.hosts.filter(host => Object.keys(host.labelsAdd).length > 0)) {
    report(`Updating node ${node.name}`)
    await client.updateNode(node.id, { labelsAdd })
  }
  if (plan.pool !== undefined) await client.updateCluster({ pool: plan.pool })
  // Those with a subnet come first, so that none is chosen for another network.
  for (const network of plan.networks.toSorted((a, b) => Number(!a.subnet) - Number(!b.subnet))) {
    report(`Creating network ${network.name}`)
    for (const warning of (await client.createNetwork(network)).warnings ?? []) report(`Warning: ${warning}`)
  }
  for (const config of plan.configs) {
    report(`Copying config ${config.name}`)
    await client.createConfig(config)
  }
  await transferSecrets(session, plan.secrets, false)
  await nodes.run('fetchImages', plan.images)
  await nodes.run('copyVolumes', new Map(plan.hosts.flatMap(({ node }): [NodeView, { copies: VolumeCopy[] }][] => {
    const copies = plan.earlyCopies.filter(copy => copy.node === node.id)
    return copies.length === 0 ? [] : [[node, { copies }]]
  })))
  // A drained node runs no job, so this comes last.
  for (const { node } of plan.hosts.filter(({ drains }) => drains)) {
    report(`Draining node ${node.name}`)
    await client.updateNode(node.id, { availability: 'drain' })
  }
}

/**
 * No service starts in tapmesh before Swarm has ended all tasks of the group, and the engine of each node has confirmed
 * it. The first ensures that no container is about to start; the second, that none has outlived its task.
 */
export async function moveGroup(session: Session, { earlyCopies, hosts, swarm }: Plan, group: Group): Promise<void> {
  const { client, journal, nodes, report } = session
  const stoppedMs = performance.now()
  const services = await stopAll(session, group.services, swarm)
  report('Waiting for the tasks in Swarm to exit')
  await journal.write(services.map(entryOf))
  await waitUntilStopped(session, services, swarm)

  const existing = (await client.services()).map(({ name }) => name)
  const fresh = services.filter(({ spec }) => !existing.includes(spec.Name))
  const request = { services: services.map(service => service.swarm.ID), copies: group.copies,
    copied: earlyCopies.map(({ node, to }) => ({ node, to })),
    ports: fresh.flatMap(({ record }) => ingressPortsOf(record)) }
  await nodes.run('takeOver',
    new Map(hosts.filter(({ node }) => takesJobs(node)).map(({ node }) => [node, { ...request, node: node.id }])))

  const stopped = services.filter(({ record }) => record.phase === 'stopped')
  const rival = stopped.find(service => !fresh.includes(service))
  if (rival !== undefined) throw new ConflictError(`tapmesh has meanwhile got another service "${rival.spec.Name}"`)
  await advance(session, stopped, 'starting', true)
  await startAll(session, services, hosts, existing)
  const downtime = services.every(({ isFresh }) => isFresh)
    ? `, after ${Math.ceil((performance.now() - stoppedMs) / 1000)} s` : ''
  report(`Running in tapmesh${downtime}: ${services.map(({ spec }) => spec.Name).join(', ')}`)
  for (const service of services) await reportMovedSlots(session, service, hosts)
  await advance(session, services, 'moved', true)
}
