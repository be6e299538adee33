// What raises the feature level of a task template above 4. Every other template is written as level 4 writes it.
import { FEATURES } from '../../features/level.ts'
import { namesAddress } from './constraints.ts'
import { optionsOf, type ServiceOptions, serviceOptions } from './task-options.ts'

/** Networks of a task below feature level 5, including the ingress network. */
export const FEW_NETWORKS_MAX = 8

/** The options that need more than level 4. */
const OPTION_LEVELS: Readonly<Partial<Record<keyof ServiceOptions, number>>> = {
  permittedAddresses: FEATURES.permittedAddresses,
  nearest: FEATURES.nearestTask,
  openStdin: FEATURES.stdinAndUnset,
  envUnset: FEATURES.stdinAndUnset,
}

/** Also a task record, whose signal is a number. */
type Template = Omit<ServiceOptions, 'stopSignal'> & Readonly<
  { constraints?: readonly string[]; networks?: readonly object[] }
>

/** The features that nodes of level 4 lack, by name, each with the level that it needs. */
export function laterFeatures(task: Template): Map<string, number> {
  const options = optionsOf(serviceOptions, task)
  const features = new Map(Object.entries(OPTION_LEVELS).filter(([name]) => name in options))
  if (task.constraints?.some(namesAddress)) features.set('node.ip', FEATURES.addressConstraints)
  if (task.networks?.some(one => 'vip' in one)) features.set('chosen VIP', FEATURES.chosenVips)
  const hasMany = (task.networks?.length ?? 0) > FEW_NETWORKS_MAX
  return hasMany ? features.set(`more than ${FEW_NETWORKS_MAX} networks`, FEATURES.manyNetworks) : features
}

/** The level of a template that is stored as fields. */
export const fieldsLevel = (task: Template): number => Math.max(FEATURES.serviceFields, ...laterFeatures(task).values())
