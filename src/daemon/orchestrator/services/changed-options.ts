// How an update changes the options that are lists or mappings, with the rules of `docker service update`.
import { ConflictError } from '../../../base/errors.ts'
import { storedPermitted } from '../../../cluster/networks/permitted.ts'
import { parseDevice } from '../../../cluster/services/spec/devices.ts'
import { serviceOptions, type ServiceOptions, storedHost } from '../../../cluster/services/spec/task-options.ts'
import type { ServiceChange } from '../../../cluster/services/spec/requests.ts'

type Collection = readonly string[] | Readonly<Record<string, string>>

const STORED_FORMS: Readonly<Record<string, (entry: string) => string>> = {
  hosts: storedHost, permittedAddresses: storedPermitted,
}

/** Applies FIELDRemove, then FIELDAdd. An entry of `hosts` can be removed by its name alone. */
export function changedOptions(before: ServiceOptions, change: Omit<ServiceChange, 'image'>): ServiceOptions {
  const [options, edits] = [{ ...before, ...change }, change] as Readonly<Record<string, Collection | undefined>>[]
  const changed = Object.keys(serviceOptions.shape).flatMap(field => {
    const added = edits![`${field}Add`]
    const removed = (edits![`${field}Remove`] ?? []) as readonly string[]
    const current = options![field]
    if (added === undefined && (removed.length === 0 || current === undefined)) return []
    const [keys, entries] = [new Set(removed), new Set(removed.map(entry => STORED_FORMS[field]?.(entry) ?? entry))]
    const isKept = (entry: string): boolean => !entries.has(entry) && !keys.has(entry.split(':')[0]!)
    return [[field, Array.isArray(added ?? current)
      ? [...new Set([...Object.values(current ?? []).filter(isKept), ...Object.values(added ?? [])])]
      : { ...Object.fromEntries(Object.entries(current ?? {}).filter(([key]) => !keys.has(key))), ...added }]]
  })
  return { ...Object.fromEntries(changed), ...changedCapabilities(before, change),
    devices: changedDevices(change.devices ?? before.devices ?? [], change) }
}

/** A device is removed by its entry, source or target. @throws ConflictError if none matches */
function changedDevices(devices: readonly string[],
  { devicesAdd = [], devicesRemove = [] }: Pick<ServiceChange, 'devicesAdd' | 'devicesRemove'>): string[] {
  const names = devices.map(entry => [entry, parseDevice(entry).source, parseDevice(entry).target])
  const [known, removed] = [new Set(names.flat()), new Set(devicesRemove)]
  const missing = devicesRemove.find(name => !known.has(name))
  if (missing !== undefined) throw new ConflictError(`the service has no device ${missing}; specify its source or target`)
  return [...new Set([...devices.filter((_, n) => !names[n]!.some(name => removed.has(name))), ...devicesAdd])]
}

/** Adding a dropped capability, or dropping an added one, restores its default. "RESET" empties its list first. */
function changedCapabilities(before: ServiceOptions,
  { capAdd = [], capDrop = [] }: Pick<ServiceChange, 'capAdd' | 'capDrop'>): ServiceOptions {
  const added = new Set(capAdd.includes('RESET') ? [] : before.capAdd)
  const dropped = new Set(capDrop.includes('RESET') ? [] : before.capDrop)
  for (const name of new Set(capDrop)) {
    if (name !== 'RESET' && !capAdd.includes(name) && !added.delete(name)) dropped.add(name)
  }
  for (const name of new Set(capAdd)) {
    if (name !== 'RESET' && !dropped.delete(name)) added.add(name)
  }
  return { capAdd: [...added], capDrop: [...dropped] }
}
