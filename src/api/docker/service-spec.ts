// Converts Docker's ServiceSpec to the request for a service.
import { splitDockerApiLabel } from '../../cluster/services/spec/docker-socket.ts'
import { loggingOf, logOptionsProblem } from '../../cluster/services/spec/log-options.ts'
import { serviceInput, type ServiceInput } from '../../cluster/services/spec/requests.ts'
import { withoutInheritedLabels } from '../../cluster/services/spec/stack-label.ts'
import { check } from '../server/http.ts'
import { containerInput } from './container-spec.ts'
import { Fields } from './fields.ts'

export type SubmittedSpec = Readonly<{ input: ServiceInput; forceUpdate: number; warnings: string[] }>

const PREFERENCE = /^(?:node|engine)\.labels\./

/** @throws UsageError */
export function parseServiceSpec(body: unknown): SubmittedSpec {
  const spec = new Fields(body)
  const template = spec.child('TaskTemplate')
  checkRuntime(template)
  const mode = modeInput(spec.child('Mode'))
  const container = containerInput(template.child('ContainerSpec'))
  const labels = spec.mapping('Labels') ?? {}
  const restart = template.child('RestartPolicy')
  const endpoint = spec.child('EndpointSpec')
  // API versions before 1.44 also have the networks beside the template.
  const [networks, olderNetworks] = [template.children('Networks'), spec.children('Networks')].map(networksInput)
  const input = {
    name: spec.text('Name'), ...splitDockerApiLabel(labels), ...mode, ...container,
    containerLabels: withoutInheritedLabels(labels, container.containerLabels),
    resources: { ...container.resources, ...resourcesInput(template.child('Resources')) },
    restart: { condition: restart.text('Condition'), delayMs: restart.milliseconds('Delay'),
      maxAttempts: restart.number('MaxAttempts') || undefined },
    restartWindowMs: Math.ceil(restart.milliseconds('Window') ?? 0) || undefined,
    ...placementInput(template.child('Placement'), mode.mode.startsWith('global')),
    ...loggingInput(template),
    networks: networks!.length > 0 ? networks : olderNetworks,
    endpointMode: endpoint.text('Mode'), ports: endpoint.children('Ports').map(portInput),
    ...policiesInput(spec, mode.mode.endsWith('-job')),
  }
  const forceUpdate = template.number('ForceUpdate') ?? 0
  if (!Number.isInteger(forceUpdate) || forceUpdate < 0 || forceUpdate > FORCE_UPDATE_MAX) {
    throw template.error('ForceUpdate', `must be a whole number from 0 to ${FORCE_UPDATE_MAX}`)
  }
  return { input: checkedInput(input), forceUpdate, warnings: spec.warnings() }
}

/** It leaves room to count on. */
const FORCE_UPDATE_MAX = 2 ** 52

/** Without fields that are undefined, so that equal requests compare equal. @throws UsageError */
export function checkedInput(input: object): ServiceInput {
  return check(serviceInput, JSON.parse(JSON.stringify(input)))
}

function checkRuntime(template: Fields): void {
  if ((template.text('Runtime') ?? 'container') !== 'container') throw template.error('Runtime', 'must be "container"')
  template.refuse('PluginSpec', 'specify ContainerSpec')
  template.refuse('NetworkAttachmentSpec', 'specify ContainerSpec')
}

function modeInput(mode: Fields) {
  const [name = 'Replicated', other] = ['Replicated', 'Global', 'ReplicatedJob', 'GlobalJob'].filter(one => mode.has(one))
  if (other !== undefined) throw mode.error(other, `conflicts with ${name}; specify only one mode`)
  const settings = mode.child(name)
  if (name === 'Replicated') return { mode: 'replicated', replicas: settings.number('Replicas') }
  if (name === 'Global') return { mode: 'global' }
  if (name === 'GlobalJob') return { mode: 'global-job' }
  const maxConcurrent = settings.number('MaxConcurrent') ?? 1
  return { mode: 'replicated-job', maxConcurrent, replicas: settings.number('TotalCompletions') ?? maxConcurrent }
}

function policiesInput(spec: Fields, isJob: boolean) {
  if (!isJob) return { update: policyInput(spec, 'UpdateConfig'), rollback: policyInput(spec, 'RollbackConfig') }
  if (spec.has('UpdateConfig')) throw spec.error('UpdateConfig', 'is invalid: jobs may not have an update config')
  spec.ignore('RollbackConfig', 'a rollback runs a job again from the start')
  return {}
}

function loggingInput(template: Fields) {
  const driver = template.child('LogDriver')
  const { fields, warnings } = loggingOf(driver.text('Name'), driver.mapping('Options'))
  const problem = logOptionsProblem(fields.logOptions ?? {})
  if (problem !== null) throw driver.error('Options', `are invalid: ${problem}`)
  for (const warning of warnings) template.warn('LogDriver', `is not fully applied: ${warning}`)
  return fields
}

function networksInput(attachments: readonly Fields[]) {
  return attachments.map(attachment => {
    attachment.ignore('DriverOpts', 'the overlay driver has no options for attachments')
    return { network: attachment.text('Target'), aliases: attachment.texts('Aliases') }
  })
}

function resourcesInput(resources: Fields) {
  const [limits, reservations] = [resources.child('Limits'), resources.child('Reservations')]
  reservations.refuse('GenericResources', 'label the nodes that have the resource, and add a constraint')
  for (const name of ['SwapBytes', 'MemorySwappiness']) resources.ignore(name, 'tapmesh has no swap settings')
  const amount = (fields: Fields, name: string): number | undefined => fields.number(name) || undefined
  return {
    limitNanoCpus: amount(limits, 'NanoCPUs'), limitMemoryOctets: amount(limits, 'MemoryBytes'),
    // Both 0 and -1 mean no limit.
    limitPids: Math.max(limits.number('Pids') ?? 0, 0) || undefined,
    reserveNanoCpus: amount(reservations, 'NanoCPUs'), reserveMemoryOctets: amount(reservations, 'MemoryBytes'),
  }
}

function placementInput(placement: Fields, isGlobal: boolean) {
  placement.ignore('Platforms', 'use constraints on node.platform.os and node.platform.arch')
  if (isGlobal) {
    for (const name of ['Preferences', 'MaxReplicas']) placement.ignore(name, 'a global service has one task per node')
    return { constraints: placement.texts('Constraints') }
  }
  const placementPrefs = placement.children('Preferences').flatMap(preference => {
    const spread = preference.child('Spread')
    const descriptor = spread.text('SpreadDescriptor') ?? ''
    if (PREFERENCE.test(descriptor)) return [`spread=${descriptor}`]
    spread.ignore('SpreadDescriptor', 'it must start with "node.labels." or "engine.labels."')
    return []
  })
  return { constraints: placement.texts('Constraints'), maxReplicasPerNode: placement.number('MaxReplicas') || undefined,
    placementPrefs }
}

function portInput(port: Fields) {
  port.ignore('Name', 'ports have no names in tapmesh')
  return { protocol: port.text('Protocol')?.toLowerCase(), mode: port.text('PublishMode'),
    target: port.number('TargetPort'), published: port.number('PublishedPort') || undefined,
    // An extension: Docker has no such field.
    ...port.has('Family') && { family: port.text('Family') } }
}

/** As in Docker, a policy without Parallelism replaces all tasks at once, and Monitor 0 is the default period. */
function policyInput(spec: Fields, name: string) {
  if (!spec.has(name)) return undefined
  const policy = spec.child(name)
  return {
    parallelism: policy.number('Parallelism') ?? 0, delayMs: policy.milliseconds('Delay'), order: policy.text('Order'),
    failureAction: policy.text('FailureAction'), monitorMs: policy.milliseconds('Monitor') || undefined,
    // Go's clients hold it in 32 bits.
    maxFailureRatio: Number(policy.number('MaxFailureRatio')?.toPrecision(6)) || undefined,
  }
}
