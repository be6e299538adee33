// The images and volumes that services need even while this node has no task of theirs: a service may be scaled to
// zero, be between two tasks, move here, or be rolled back.
import { ConflictError } from '../../../base/errors.ts'
import { isThere } from '../../../base/storage-error.ts'
import type { ServiceFact } from '../../../cluster/services/facts.ts'
import { slotKey } from '../../../cluster/services/placement/vacancies.ts'
import { slotsWithData, volumeNamesOn } from '../../../cluster/services/placement/volume-names.ts'
import { previousKey } from '../../../cluster/services/rows.ts'
import type { VolumeUses } from '../../../cluster/services/volume-rows.ts'
import type { Needs } from '../../network/parts.ts'

type Parts = Needs<'config' | 'state'>

export function knowsServices({ config, state: { link } }: Parts): boolean {
  return link === null ? !isThere(`${config.paths.state}/identity`) : link.replica.may('prune')
}

/** @throws ConflictError */
export function checkKnowsServices(parts: Parts, objects: 'images' | 'volumes'): void {
  if (knowsServices(parts)) return
  throw new ConflictError(`cannot prune ${objects}: this node has not received the cluster's services, which may need `
    + `them; try again when it has reached another node, or remove the ${objects} by name`)
}

/**
 * A stack may have been deployed again while this node was away.
 * @param volume one that a service has used, and that no known service needs
 * @throws ConflictError
 */
export function checkHasLatestServices({ state: { link } }: Parts, volume: string): void {
  if (link === null || link.replica.may('prune used volumes')) return
  throw new ConflictError(
    `cannot prune volumes: a service has used volume "${volume}", and this node may have missed a `
      + 'deploy that needs it; try again when it has reached all managers, or remove the volumes by name',
  )
}

/** Each service with its current spec, and again with its previous one. */
function serviceVersions({ state: { link } }: Parts): ServiceFact[] {
  return [...link?.records.facts.services.values() ?? []].flatMap(service => {
    const previous = link!.records.services.get(previousKey(service.id))
    return previous === undefined ? [service] : [service, { ...service, spec: previous.spec }]
  })
}

export function serviceImages(parts: Parts): string[] {
  return [...new Set(serviceVersions(parts).flatMap(({ spec }) => spec.task.image ?? []))]
}

/** @returns a function that names the services that need a volume of this node */
export function serviceVolumes(parts: Parts, usesOf: (volume: string) => VolumeUses): (volume: string) => string[] {
  const node = { id: parts.state.link?.nodeId ?? '', name: parts.config.node.name }
  const users = new Map<string, string[]>()
  const templated: ServiceFact[] = []
  for (const service of serviceVersions(parts)) {
    const { spec } = service
    // No later task gets a volume that is named after one task.
    const names = (spec.task.mounts ?? []).flatMap(({ source, type }) =>
      type === 'volume' && source !== undefined && !/\{\{\s*\.Task\.(?:ID|Name)\s*\}\}/.test(source) ? [source] : []
    )
    if (names.some(name => name.includes('{{'))) {
      templated.push(service)
      // volumeNamesOn() skips global services, because volumes do not affect their placement.
      const replicated: ServiceFact = { ...service, spec: { ...spec, mode: 'replicated' } }
      for (const slot of slotsWithData(replicated)) names.push(...volumeNamesOn(replicated, slot, node))
    }
    for (const name of new Set(names)) users.set(name, [...users.get(name) ?? [], spec.name])
  }
  return volume => {
    // A slot that was scaled away gets its volume back when the service grows.
    const slots = templated.length === 0 ? [] : Object.keys(usesOf(volume))
    const former = templated.filter(({ id }) => slots.some(slot => slot.startsWith(slotKey(id, ''))))
    return [...new Set([...users.get(volume) ?? [], ...former.map(({ spec }) => spec.name)])].sort()
  }
}
