// Checks that Swarm still has what the services of a rollback need. Their volumes and images have been unused since the
// migration, so a prune may have removed them.
import { isWanted, namedVolumesOf } from '../engine.ts'
import type { Member } from '../member.ts'
import type { NodeReport } from '../node/inspect.ts'
import type { Session, Swarm } from '../swarm.ts'
import { type Findings, refusalOf } from './findings.ts'
import { takesJobs } from './hosts.ts'
import { ingressPortsOf, pinnedImage, runningNodesOf } from './services.ts'
import { mayMatch } from './volumes.ts'

const imageOf = ({ spec }: Member): string => pinnedImage(spec.TaskTemplate.ContainerSpec!.Image).reference

/** @param members as they will start */
export async function checkOriginals(session: Session, members: readonly Member[], swarm: Swarm,
  findings: Findings): Promise<void> {
  const { client, engine, nodes } = session
  const { notes, problems } = findings
  for (const member of members) checkPorts(member, swarm, findings)
  const running = members.filter(({ record, swarm: { ID } }) =>
    record.running > 0
    && (record.phase !== 'restoring' || !swarm.tasks.some(task => task.ServiceID === ID && isWanted(task)))
  )
  if (running.length === 0) return
  const request = { images: [...new Set(running.map(imageOf))], ports: [], isBrief: true }
  const reports: [string, NodeReport][] = []
  // A fault of tapmesh may be the reason for the rollback.
  const failure = await refusalOf(async () => {
    const found = await nodes.run('inspect',
      new Map((await client.nodes()).filter(takesJobs).map(node => [node, request])))
    reports.push(...[...found].map(([{ name }, report]): [string, NodeReport] => [name, report]))
  })
  if (failure !== null)
    notes.push(`all services: CHECK THAT DOCKER STILL HAS THEIR VOLUMES AND IMAGES, because ${failure}`)
  for (const member of running) {
    const homes = reports.filter(([, { swarmId }]) => runningNodesOf(member).includes(swarmId))
    for (const [node, report] of homes)
      problems.push(
        ...missingVolumes(member, report).map(name =>
          `volume ${name} on ${node}: Docker no longer has it, so ${member.spec.Name} would start empty; create it there with `
          + `\`docker volume create\`, and unpack \`tapmesh volume export ${name}\` into its mount point`
        ),
      )
    const image = imageOf(member)
    const lacking = homes.filter(([, { images }]) => !images.some(({ name }) => name === image)).map(([node]) => node)
    if (lacking.length === 0 || await refusalOf(() => engine.json(`/distribution/${image}/json`)) === null) continue
    problems.push(`image ${image}: Docker no longer has it on ${lacking.join(', ')}, and cannot find it in a registry; `
      + `run \`docker pull\` there, or \`tapmesh image save ${image} | docker load\``)
  }
}

/** A name with an ID differs between the two systems. */
function missingVolumes({ record, spec }: Member, { ownVolumes, volumes }: NodeReport): string[] {
  const sources = namedVolumesOf(spec).filter(source => !source.includes('.ID'))
  return ownVolumes.filter(({ migration, name }) =>
    migration === record.id
    && sources.some(source => mayMatch(source, name)) && !volumes.some(volume => volume.name === name)
  ).map(({ name }) => name)
}

function checkPorts({ record, spec }: Member, { services }: Swarm, { problems }: Findings): void {
  for (const { protocol, published } of ingressPortsOf(record)) {
    const holder = services.find(({ Endpoint, Spec }) =>
      Spec.Name !== spec.Name
      && Endpoint?.Ports?.some(port => port.PublishedPort === published && port.Protocol === protocol)
    )
    if (holder === undefined) continue
    problems.push(`service ${spec.Name}: Swarm service ${holder.Spec.Name} has its port ${published}/${protocol} now; `
      + 'give that one another')
  }
}
