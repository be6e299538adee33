// The keys of a stack that have no effect, each with the reason.
import { MTU_OPTION } from '../../../../cluster/networks/mtu-option.ts'
import { loggingOf } from '../../../../cluster/services/spec/log-options.ts'
import { isGlobalMode, isJobMode } from '../../../../cluster/services/spec/modes.ts'
import { NO_QUOTA } from '../../../../cluster/services/spec/limits.ts'
import { stackLogOptions } from '../../../options/container.ts'
import { valueAt } from '../../../values/paths.ts'
import { spreadsOverLabel, VIP_OPTION } from '../../../options/service.ts'
import { DEFAULT_DENY, rangeIn } from '../../../values/network-options.ts'
import type { Path } from './mistake.ts'
import { IGNORED, type Stack, type StackService } from './shape.ts'
import type { StackMount } from '../../../values/compose.ts'
import { CDI_NAME } from '../../../../cluster/services/spec/devices.ts'

type Rule<T> = readonly [key: string, isSet: (part: T) => boolean, why: string]
type Definition<K extends 'networks' | 'volumes' | 'secrets'> = NonNullable<Stack[K]>[string]

const has = (value: unknown): boolean => value !== undefined
const inMount = (isSet: (mount: StackMount) => boolean) => ({ volumes = [] }: StackService) => volumes.some(isSet)
const isUnchecked = ({ healthcheck }: StackService): boolean =>
  healthcheck?.disable === true || healthcheck?.test?.[0] === 'NONE'
const ignoredIf = (applies: (service: StackService) => boolean, key: string, why: string): Rule<StackService> =>
  [key, service => applies(service) && has(valueAt(service, key)), why]

const SERVICE_RULES: readonly Rule<StackService>[] = [
  ...Object.entries(IGNORED).map(([key, why]) => ignoredIf(() => true, key, why)),
  ignoredIf(({ image }) => image === undefined, 'devices', 'a program of the host sees all of /dev'),
  ['devices', service => (valueAt(service, 'devices') as string[] | undefined)?.some(one => CDI_NAME.test(one)) === true,
    'CDI names are not supported; specify a path, such as /dev/dri'],
  ['environment', ({ environment = {} }) => Object.entries(environment).some(([name, value]) =>
    value === null && /[\s:]/.test(name)), 'a list entry without "=" sets nothing; use NAME=VALUE'],
  ['healthcheck', service => service.image === undefined && !isUnchecked(service) && has(service.healthcheck)
    && !service.healthcheck?.test?.length, '"test" is not set, and the service has no image to inherit it from'],
  ...['interval', 'timeout', 'retries', 'start_period']
    .map(key => ignoredIf(isUnchecked, `healthcheck.${key}`, 'the health check is disabled')),
  ['healthcheck.test', ({ healthcheck: { disable, test = ['NONE'] } = {} }) => disable === true && test[0] !== 'NONE',
    'the health check is disabled'],
  ignoredIf(({ deploy }) => isJobMode(deploy?.mode), 'deploy.rollback_config',
    'a rollback runs a job again from the start'),
  ...['replicas', 'placement.preferences', 'placement.max_replicas_per_node'].map(key =>
    ignoredIf(({ deploy }) => isGlobalMode(deploy?.mode), `deploy.${key}`, 'a global service has one task on each node')),
  ['deploy.placement.preferences', ({ deploy }) => !isGlobalMode(deploy?.mode)
    && deploy?.placement?.preferences?.every(spreadsOverLabel) === false,
  'entries that do not start with "node.labels." have no effect; tasks are spread over nodes by default'],
  ['networks.driver_opts', ({ networks = {} }) => Object.values(networks).some(attachment =>
    Object.keys(attachment?.driver_opts ?? {}).some(key => key !== VIP_OPTION)), `only "${VIP_OPTION}" is supported`],
  ...(['name', 'app_protocol'] as const).map((key): Rule<StackService> =>
    [`ports.${key}`, ({ ports = [] }) => ports.some(port => has(port[key])), 'not supported']),
  ['volumes.consistency', inMount(({ consistency }) => has(consistency)), 'applies only to Docker Desktop'],
  ['volumes.source', inMount(({ source, type }) => type === 'tmpfs' && has(source)), 'a tmpfs has no source'],
  ...(['bind', 'volume', 'tmpfs'] as const).map((type): Rule<StackService> => [`volumes.${type}`,
    inMount(mount => mount.type !== type && has(mount[type])), `these options are for mounts of type ${type}`]),
]

const NETWORK_RULES: readonly Rule<Definition<'networks'>>[] = [
  ['ipam.driver', ({ ipam }) => (ipam?.driver ?? 'default') !== 'default', 'addresses are assigned by tapmesh'],
  ['ipam.options', ({ ipam }) => has(ipam?.options), 'addresses are assigned by tapmesh'],
  ['ipam.config.ip_range', ({ ipam }) => ipam?.config?.some(one => has(one.ip_range) && rangeIn([one]) === undefined) === true,
    'it applies only as a part of an IPv4 subnet'],
]

const CONTENT_RULES: readonly Rule<Definition<'secrets'>>[] = [
  ['driver_opts', content => has(content.driver_opts), 'the content comes from "file"'],
]

/** `paths` lead to the key in each definition that has it; `subject` names them all. */
export type Ignored = Readonly<{ subject: string; paths: readonly Path[]; why: string }>

/** @param used the keys of the networks and volumes that services use */
export function ignoredKeys(stack: Stack,
  used: Readonly<Record<'networks' | 'volumes', ReadonlySet<string>>>): Ignored[] {
  const services = Object.entries(stack.services ?? {})
  const found: Ignored[] = []
  const add = (path: readonly string[], why: string) => found.push({ subject: path.join('.'), paths: [path], why })
  const addOfServices = (key: string, names: readonly string[], why: string): void => {
    const paths = names.map(name => ['services', name, ...key.split('.')])
    if (names.length > 0) found.push({ subject: `${key} of ${names.join(', ')}`, paths, why })
  }
  for (const [key, isSet, why] of SERVICE_RULES) {
    addOfServices(key, services.filter(([, service]) => isSet(service)).map(([name]) => name), why)
  }
  const logging = services.flatMap(([name, { logging: { driver, options } = {} }]) =>
    loggingOf(driver, stackLogOptions(options)).warnings.map(why => ({ name, why })))
  for (const [why, all] of Map.groupBy(logging, one => one.why)) addOfServices('logging', all.map(({ name }) => name), why)
  if (has(stack.name)) add(['name'], 'the stack name comes from the command line')
  const check = <T extends { external?: true }>(kind: string, all: Record<string, T> = {},
    inUse: ReadonlySet<string> | null, rulesOf: (one: T) => readonly Rule<T>[]): void => {
    for (const [name, one] of Object.entries(all)) {
      if (inUse?.has(name) === false) {
        add([kind, name], 'not used by any service')
        continue
      }
      const rules = one.external !== true ? rulesOf(one)
        : Object.keys(one).filter(key => !['external', 'name'].includes(key))
        .map((key): Rule<T> => [key, () => true, 'external resources are not modified'])
      for (const [key, isSet, why] of rules) if (isSet(one)) add([kind, name, ...key.split('.')], why)
    }
  }
  check('networks', stack.networks, used.networks, ({ driver_opts: options = {} }) => [...NETWORK_RULES,
    ...Object.keys(options).filter(option => !['encrypted', DEFAULT_DENY, MTU_OPTION].includes(option))
      .map((option): Rule<Definition<'networks'>> =>
        [`driver_opts.${option}`, () => true, `only "encrypted", "${DEFAULT_DENY}" and "${MTU_OPTION}" are supported`])])
  check('volumes', stack.volumes, used.volumes, () => [['driver_opts.size',
    ({ driver, driver_opts: options }) => (driver || 'local') === 'local' && has(options?.['size']), NO_QUOTA]])
  check('secrets', stack.secrets, null, () => CONTENT_RULES)
  check('configs', stack.configs, null, () => CONTENT_RULES)
  return found
}
