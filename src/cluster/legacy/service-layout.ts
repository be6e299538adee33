// The layout of a service's specification in its row below feature level 4. See template.ts for the hidden constraints.
import { z } from 'zod'
import { present } from '../../base/present.ts'
import { type PublishedPort, type ServiceSpec, storedPorts, storedSettings, storedTemplate,
  templateIdentity } from '../services/rows.ts'
import { basicTask, basicTaskOf, partsOf, taskParts } from '../services/shown-spec.ts'
import { storedRanges } from '../services/spec/port-ranges.ts'
import { volumeOptions } from '../services/spec/volume-options.ts'
import { LEGACY_OPTIONS } from './capabilities.ts'
import { portListOf } from './ports.ts'
import { allConstraints, valuesIn, withConstraints } from './template.ts'

/** Up to this many are listed singly: a node of level 1 would serve only the first port of a range. */
const SINGLE_PORTS_MAX = 32

const optionMask = Object.fromEntries(LEGACY_OPTIONS.map(name => [name, true])) as Record<
  (typeof LEGACY_OPTIONS)[number],
  true
>

const storedTask = basicTask
  .transform((task): unknown => ({ ...valuesIn(task.constraints), ...task }))
  .pipe(basicTask.extend({
    ...storedTemplate.pick(optionMask).shape,
    /** A copy of the driver options, which a manager below level 3 drops from the mounts. */
    volumeOptions: z.array(z.tuple([z.string().nullable(), z.string(), volumeOptions])).catch([]),
  }))

/** Decodes what legacySpecOf() returns. */
export const legacySpec = storedSettings
  .extend({
    ...taskParts.shape,
    task: storedTask,
    boundPorts: storedPorts.default([]),
    restrictedPorts: storedPorts.default([]),
    formerIds: templateIdentity.shape.formerIds,
  })
  .transform((row): ServiceSpec => {
    const { boundPorts, restrictedPorts, formerIds, task: { volumeOptions: kept, ...task }, ...others } = row
    const { health, resources, secrets, configs, mounts, readOnly, tty = false, image, ...settings } = others
    const [imageName, ...args] = task.command
    const { reference, ...imageOptions } = image ?? {}
    const template = present({
      ...task,
      health,
      resources,
      secrets,
      configs,
      readOnly,
      tty,
      mounts: mounts?.map(mount => {
        const found = kept.find(([source, target]) => source === (mount.source ?? null) && target === mount.target)
        return found === undefined ? mount : { ...mount, driverOptions: found[2] }
      }),
      ...(image && { image: reference, imageName, command: args, ...imageOptions }),
      identity: { level: 1, formerIds },
    })
    const ports = [...settings.ports, ...boundPorts, ...restrictedPorts]
    return { ...settings, ports, task: withConstraints(template, task.constraints) }
  })

export function legacySpecOf({ task, ...settings }: ServiceSpec): object {
  const { open = [], bound, restricted } = Object.groupBy(settings.ports, portListOf)
  const stored = (ports: PublishedPort[]) => (ports.length <= SINGLE_PORTS_MAX ? ports : storedRanges(ports))
  return {
    ...settings,
    task: { ...basicTaskOf(task), constraints: allConstraints(task) },
    ...partsOf(task),
    ports: stored(open),
    boundPorts: bound && stored(bound),
    restrictedPorts: restricted && storedRanges(restricted),
    formerIds: task.identity?.formerIds,
  }
}
