// Converts Docker's ServiceSpec to the request for a service. Besides the options of the table, it has fields that
// tapmesh refuses or ignores.
import { loggingOf, logOptionsProblem } from '../../cluster/services/spec/log-options.ts'
import { isGlobalMode, isJobMode } from '../../cluster/services/spec/modes.ts'
import { type ServiceInput, serviceInput } from '../../cluster/services/spec/requests.ts'
import { withoutInheritedLabels } from '../../cluster/services/spec/stack-label.ts'
import type { ServiceCreate } from '../client.ts'
import { type JsonObject, setAt } from '../values/paths.ts'
import { withoutIgnored } from '../options/request.ts'
import { NETWORKS } from '../options/service.ts'
import { OPTIONS } from '../options/table.ts'
import { check } from '../http/http.ts'
import { Fields } from '../options/fields.ts'
import { readForceUpdate } from './force-update.ts'

/** `json`: as the client expects to get it back. */
export type SubmittedSpec = Readonly<{ input: ServiceInput; forceUpdate: bigint; json: JsonObject; warnings: string[] }>

/** @throws UsageError */
export function parseServiceSpec(body: unknown): SubmittedSpec {
  const spec = new Fields(body)
  const template = spec.child('TaskTemplate')
  checkTemplate(template)
  checkContainer(template.child('ContainerSpec'))
  const request: ServiceCreate = {}
  for (const { codec, dockerPath, field } of OPTIONS) {
    const [name, ...parents] = dockerPath?.split('.').reverse() ?? []
    if (name === undefined) continue
    setAt(request, field, codec.fromDocker?.(parents.reduceRight((parent, key) => parent.child(key), spec), name))
  }
  // API versions before 1.44 also have the networks beside the template.
  const olderNetworks = NETWORKS.fromDocker!(spec, 'Networks') as ServiceCreate['networks']
  spec.show('Networks', undefined)
  if (request.networks?.length === 0) request.networks = olderNetworks
  request.containerLabels = withoutInheritedLabels(request.labels!, request.containerLabels)
  checkMode(spec, request)
  const forceUpdate = readForceUpdate(template)
  return { input: checkedInput(withoutIgnored(request)), forceUpdate, json: spec.submitted(),
    warnings: spec.warnings() }
}

/** Without fields that are undefined, so that equal requests compare equal. @throws UsageError */
export function checkedInput(input: object): ServiceInput {
  return check(serviceInput, JSON.parse(JSON.stringify(input)))
}

function checkMode(spec: Fields, { mode }: ServiceCreate): void {
  if (isJobMode(mode)) {
    if (spec.has('UpdateConfig')) throw spec.error('UpdateConfig', 'is invalid: jobs may not have an update config')
    spec.ignore('RollbackConfig', 'a rollback runs a job again from the start')
  }
  for (const name of isGlobalMode(mode) ? ['Preferences', 'MaxReplicas'] : []) {
    spec.child('TaskTemplate').child('Placement').ignore(name, 'a global service has one task per node')
  }
}

function checkTemplate(template: Fields): void {
  if ((template.text('Runtime') ?? 'container') !== 'container') throw template.error('Runtime', 'must be "container"')
  template.refuse('PluginSpec', 'specify ContainerSpec')
  template.refuse('NetworkAttachmentSpec', 'specify ContainerSpec')
  const [resources, placement, driver] = ['Resources', 'Placement', 'LogDriver'].map(name => template.child(name))
  resources.child('Reservations')
    .refuse('GenericResources', 'label the nodes that have the resource, and add a constraint')
  for (const name of ['SwapBytes', 'MemorySwappiness']) resources.ignore(name, 'tapmesh has no swap settings', 'number')
  for (const platform of placement.children('Platforms')) for (const name of ['Architecture', 'OS']) platform.text(name)
  placement.ignore('Platforms', 'use constraints on node.platform.os and node.platform.arch')
  const { fields, warnings } = loggingOf(driver.text('Name'), driver.mapping('Options'))
  const problem = logOptionsProblem(fields.logOptions ?? {})
  if (problem !== null) throw driver.error('Options', `are invalid: ${problem}`)
  for (const warning of warnings) template.warn('LogDriver', `is not fully applied: ${warning}`)
}

function checkContainer(container: Fields): void {
  if (container.text('Image') === undefined) throw container.error('Image', 'is required')
  if ((container.text('Isolation') ?? 'default') !== 'default') throw container.error('Isolation', 'must be "default"')
  container.ignore('OomScoreAdj', 'tapmesh does not adjust the OOM score of tasks', 'number')
  container.child('Healthcheck')
    .ignore('StartInterval', 'checks run at the same interval during the start period', 'number')
  // Only what tapmesh does anyway is accepted: the default seccomp profile, and no SELinux label or AppArmor profile.
  const privileges = container.child('Privileges')
  const [selinux, seccomp, apparmor] = ['SELinuxContext', 'Seccomp', 'AppArmor'].map(name => privileges.child(name))
  selinux.flag('Disable')
  if (seccomp.text('Mode') !== 'default') seccomp.refuse('Mode', 'containers always have the default profile')
  if (apparmor.text('Mode') !== 'disabled') apparmor.refuse('Mode', 'tasks have no AppArmor profile')
  for (const fields of [selinux, seccomp, apparmor, privileges]) fields.refuseUnread()
}
