// The commands that empty views suggest. Each one runs as it is in the cluster that the web UI shows.
import type { View } from '../model.ts'
import { byName } from './format.ts'

type Examples = Readonly<Record<'task' | 'service' | 'publish' | 'policy', string>>

export function examplesFor({ networks, services, tasks }: View): Examples {
  const free = (base: string, isTaken: (name: string) => boolean): string => {
    let name = base
    for (let n = 2; isTaken(name); n++) name = base + n
    return name
  }
  const [existing] = byName(networks).find(([, { isIngress, options }]) => !isIngress && options.includes('attachable'))
    ?? []
  const newNetwork = free('mynet', name => networks.has(name))
  const network = `tapmesh network create ${newNetwork}`
  const attached = (command: string, rest: string): string =>
    `${existing === undefined ? `${network} && ` : ''}${command} --network ${existing ?? newNetwork} ${rest}`
  const labels = new Set([...tasks.values()].map(({ label }) => label))
  const newService = free('web', name => services.has(name))
  const ports = new Set([...services.values()].flatMap(one => one.ports.map(({ published }) => published)))
  let port = 8080
  while (ports.has(port)) port++
  return {
    task: attached(`tapmesh run -d --name ${free('a', name => labels.has(name))}`, '-- sleep infinity'),
    service: attached(`tapmesh service create --name ${newService}`, '--replicas 2 -- tapmesh whoami'),
    publish: `tapmesh service create --name ${newService} --publish ${port}:80 -- tapmesh whoami`,
    policy: `tapmesh policy create audit --to service=${byName(services)[0]?.[0] ?? newService} --audit`,
  }
}
