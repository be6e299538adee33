// Names that belong to a network while no task has them: those of stopped containers, and the host names of a service's
// tasks. They are not looked up in the LAN, where a host of the same name, or a wildcard record, would get their requests.
// Only single labels are reserved, because a name with a domain may also be a public one.
import { MultiMap } from '../../base/multi-map.ts'
import type { DirectoryService } from '../services/directory.ts'

/** Stands for the slot number in a host name. */
const SLOT = '#'
const SLOT_FIELD = /\{\{\s*\.Task\.Slot\s*\}\}/
const NAME_FIELDS = /\{\{\s*\.Service\.Name\s*\}\}/g
const SLOT_NUMBER = /^[1-9]\d*$/

export type ContainerNames = Readonly<{ network: string; container: string; names: readonly string[] }>

/** The field `hostnames` of a service in the directory. It is absent if the names also depend on the node or the task. */
export function hostnamesOf(template: string, service: string, replicas: number | null): DirectoryService['hostnames'] {
  const [label = ''] = template.replace(NAME_FIELDS, service).replace(SLOT_FIELD, SLOT).toLowerCase().split('.')
  return label === '' || label.includes('{') ? undefined : { label, slots: replicas ?? 0 }
}

export class ReservedNames {
  /** Container names, by network ID and label. */
  readonly #containers = new MultiMap<string, string>()
  /** By network ID and label, or SLOT for all those whose label contains the slot number. */
  readonly #services = new MultiMap<string, DirectoryService>()

  toggleContainer({ container, names, network }: ContainerNames, isPresent: boolean): void {
    for (const name of names.filter(one => !one.includes('.'))) {
      this.#containers.toggle(`${network} ${name.toLowerCase()}`, container, isPresent)
    }
  }

  toggleService(service: DirectoryService, isPresent: boolean): void {
    const label = service.hostnames?.label
    if (label === undefined) return
    this.#services.toggle(`${service.network} ${label.includes(SLOT) ? SLOT : label}`, service, isPresent)
  }

  /** @returns a description of the owner, or null if the name is not reserved */
  ownerOf(network: string, name: string): string | null {
    const [container] = this.#containers.get(`${network} ${name}`)
    if (container !== undefined) return `container ${container}`
    const service = [...this.#services.get(`${network} ${name}`), ...this.#services.get(`${network} ${SLOT}`)]
      .find(one => hasHostname(one, name))
    return service === undefined ? null : `a task of service ${service.name}`
  }

  containers(): ContainerNames[] {
    return this.#containers.keys().flatMap(key => {
      const [network = '', name = ''] = key.split(' ')
      return this.#containers.get(key).map(container => ({ network, container, names: [name] }))
    })
  }
}

function hasHostname({ hostnames }: DirectoryService, name: string): boolean {
  const [before = '', after] = hostnames!.label.split(SLOT)
  if (after === undefined) return name === before
  const slot = name.slice(before.length, name.length - after.length)
  return name === before + slot + after && SLOT_NUMBER.test(slot) && Number(slot) <= hostnames!.slots
}
