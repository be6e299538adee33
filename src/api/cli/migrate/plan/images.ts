// Plans the images. Each node that may run a service gets the image that its engine has, so none depends on a registry.
import { octetsText } from '../../../../base/text.ts'
import { digestOf } from '../../../../cluster/services/spec/image-names.ts'
import type { NodeView } from '../../../client.ts'
import type { ImagesRequest } from '../node/images.ts'
import type { Findings } from './findings.ts'
import type { PairedHost } from './hosts.ts'
import { mayRunOn, type PlannedService } from './services.ts'

export type NodeImages = ImagesRequest & Readonly<{ bytes: number }>

/** Docker uses plain HTTP for these by default. */
const LOOPBACK_REGISTRY = /^(?:localhost:\d+|127(?:\.\d+){3}(?::\d+)?)(?=\/)/

export function planImages(services: readonly PlannedService[], hosts: readonly PairedHost[],
  findings: Findings): Map<NodeView, NodeImages> {
  const { notes, steps } = findings
  const planned = new Map<NodeView, NodeImages>()
  for (const service of services) checkRunningImage(service, hosts, findings)
  for (const [name, users] of Map.groupBy(services, ({ request }) => request.pinned.reference)) {
    const targets = hosts.filter(({ node }) => users.some(service => mayRunOn(service, node)))
      .map(({ node, report }) => ({ node, image: report?.images.find(one => one.name === name) }))
    const namesOf = (some: typeof targets): string => some.map(({ node }) => node.name).join(', ')
    const fetched = targets.filter(({ image }) => image !== undefined && image.own !== 'same')
    for (const { image, node } of fetched) {
      const { bytes = 0, images = [] } = planned.get(node) ?? {}
      planned.set(node, { images: [...images, { name, id: image!.id }], bytes: bytes + image!.bytes })
    }
    const shown = users[0]!.request.image
    if (fetched.length > 0) {
      steps.push(
        digestOf(name) === '' ? `copy image ${name} (${octetsText(fetched[0]!.image!.bytes)}) on ${namesOf(fetched)}`
          : `pull image ${shown} on ${namesOf(fetched)}, or copy it from Docker if that fails`,
      )
    }
    const replaced = fetched.filter(({ image }) => image!.own === 'other')
    if (replaced.length > 0)
      notes.push(`image ${name}: it takes the tag from another image of tapmesh on ${namesOf(replaced)}`)
    const lacking = targets.filter(({ image }) => image === undefined)
    if (lacking.length > 0) {
      notes.push(`image ${shown}: Docker does not have it on ${namesOf(lacking)}, so a task there must pull it`)
    }
    const [registry] = LOOPBACK_REGISTRY.exec(name) ?? []
    if (registry !== undefined) {
      notes.push(`registry ${registry}: if it has no TLS, declare it as insecure in /etc/containers/registries.conf`)
    }
  }
  return planned
}

/** A tag moves with `docker build` or `docker pull`, and the tasks keep their image until they restart. */
function checkRunningImage({ isFresh, request, spec, swarm }: PlannedService, hosts: readonly PairedHost[],
  { problems }: Findings): void {
  const { reference } = request.pinned
  const behind = hosts.filter(({ report }) =>
    isFresh
    && report?.containers.some(({ image, isRunning, service }) =>
      isRunning && service === swarm.ID && image !== report.images.find(({ name }) => name === reference)?.id
    )
  )
  if (behind.length === 0) return
  problems.push(
    `service ${spec.Name}: on ${behind.map(({ node }) => node.name).join(', ')}, the name ${reference} no longer `
      + 'stands for the image that its task runs, so neither system could start that again; restore the name there with '
      + `\`docker tag\` or \`docker pull\`, or run \`docker service update --force ${spec.Name}\``,
  )
}
