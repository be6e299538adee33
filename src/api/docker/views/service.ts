// A service in Docker's names and nesting, with tapmesh's own fields: the JSON of `tapmesh service inspect`.
// ../service-view.ts derives the responses of the Docker Engine API from it.
import { present } from '../../../base/present.ts'
import { HOST_NETWORK_ID } from '../../../cluster/networks/host-network.ts'
import { givenHealth } from '../../../cluster/services/spec/given-health.ts'
import { withDigest } from '../../../cluster/services/spec/image-names.ts'
import { isJobMode } from '../../../cluster/services/spec/modes.ts'
import { portFamily } from '../../../cluster/services/spec/port-claims.ts'
import { optionsOf, taskOptions } from '../../../cluster/services/spec/task-options.ts'
import type { ContentFile, MountInput, PublishedPort, ServiceSpec, ServiceView, UpdatePolicy } from '../../client.ts'

export const NS_PER_MS = 1_000_000

/** Docker's names and nesting. Image is the program; Args is what follows it. */
export function serviceInspection(service: ServiceView) {
  const { id, version, createdAt, updatedAt, spec, previous, vips, update, job, lostChange: lost } = service
  return {
    ID: id,
    Version: { Index: version },
    CreatedAt: createdAt,
    UpdatedAt: updatedAt,
    Spec: specInspection(spec),
    ...previous === null ? {} : { PreviousSpec: specInspection(previous) },
    Endpoint: {
      Spec: endpointInspection(spec),
      Ports: spec.ports.map(portInspection),
      VirtualIPs: vips.map(({ network, address, address6 }) =>
        ({ NetworkID: network, Addr: address, ...address6 !== undefined && { Addr6: address6 } })),
    },
    ...update === null ? {} : { UpdateStatus: {
      State: update.state, StartedAt: update.startedAt, CompletedAt: update.finishedAt,
      Message: update.message,
    } },
    ...lost === undefined ? {} : { LostChange: {
      Version: lost.version, UpdatedAt: lost.at, Node: lost.node, ReplacedBy: lost.winner, Fields: lost.fields,
    } },
    ...job && { JobStatus: { JobIteration: { Index: job.iteration }, LastExecution: job.startedAt } },
    ServiceStatus: { RunningTasks: service.running, DesiredTasks: service.wanted - (job ? service.completed : 0),
      CompletedTasks: service.completed },
  }
}

export function specInspection(spec: ServiceSpec) {
  const { name, labels, mode, task } = spec
  return {
    Name: name,
    Labels: labels,
    TaskTemplate: {
      ContainerSpec: containerInspection(spec),
      Resources: resourcesInspection(spec.resources),
      RestartPolicy: { Condition: task.restart.condition,
        Delay: task.restart.delayMs * NS_PER_MS, MaxAttempts: task.restart.maxAttempts ?? 0,
        ...task.restartWindowMs && { Window: task.restartWindowMs * NS_PER_MS } },
      Placement: present({ Constraints: task.constraints, MaxReplicas: task.maxReplicasPerNode,
        Preferences: task.placementPrefs
          ?.map(one => ({ Spread: { SpreadDescriptor: one.slice('spread='.length) } })) }),
      Networks: [...task.hostNetwork === true ? [{ id: HOST_NETWORK_ID, aliases: [] }] : [], ...task.networks]
        .map(({ id, aliases }) => ({ Target: id, Aliases: aliases })),
      ...(task.logDriver ?? task.logOptions)
        && { LogDriver: present({ Name: task.logDriver ?? 'json-file', Options: task.logOptions }) },
      ForceUpdate: task.force,
      Runtime: task.runtime,
    },
    Mode: modeInspection(spec),
    ...!isJobMode(mode) && { UpdateConfig: policyInspection(spec.update), RollbackConfig: policyInspection(spec.rollback) },
    EndpointSpec: endpointInspection(spec),
  }
}

function modeInspection({ maxConcurrent, mode, replicas }: ServiceSpec): object {
  switch (mode) {
    case 'replicated': return { Replicated: { Replicas: replicas } }
    case 'global': return { Global: {} }
    case 'replicated-job': return { ReplicatedJob: { MaxConcurrent: maxConcurrent ?? replicas, TotalCompletions: replicas } }
    case 'global-job': return { GlobalJob: {} }
  }
}

function containerInspection(spec: ServiceSpec) {
  const { configs, health, image, mounts, readOnly, resources, secrets, task, tty } = spec
  return present({
    Image: wholeImage(spec), Command: image?.entrypoint, Args: task.command.slice(1), Env: task.env,
    Dir: task.workdir ?? '', User: task.user ?? '', Hostname: task.hostname ?? '',
    StopGracePeriod: task.stopGraceMs * NS_PER_MS, Rootfs: task.rootfs ?? '', TTY: tty,
    Healthcheck: health === undefined ? image?.noHealthcheck && { Test: ['NONE'] } : healthInspection(health),
    Ulimits: resources?.ulimits?.map(({ name, soft, hard }) => ({ Name: name, Soft: soft, Hard: hard })),
    Secrets: secrets?.map(file => fileInspection('Secret', file)),
    Configs: configs?.map(file => fileInspection('Config', file)),
    Mounts: mounts?.map(mountInspection), ReadOnly: readOnly,
    ...optionsInspection(task),
  })
}

/** The others belong to the task template. */
const containerOptions = taskOptions.omit({ hostNetwork: true, logDriver: true, logOptions: true })

/** Docker's name of most options is the capitalized name of the field. */
export function optionsInspection(task: ServiceSpec['task']): Record<string, unknown> {
  const { capAdd, capDrop, containerLabels, dns, dnsOptions, dnsSearch, hosts, ...others }
    = optionsOf(containerOptions, task)
  return present({
    ...Object.fromEntries(Object.entries(others)
      .map(([name, value]) => [name[0]!.toUpperCase() + name.slice(1), value])),
    CapabilityAdd: capAdd, CapabilityDrop: capDrop, Labels: containerLabels,
    Hosts: hosts?.map(entry => entry.replace(/^(.*?):(.*)$/, '$2 $1')),
    DNSConfig: (dns ?? dnsSearch ?? dnsOptions) && present({ Nameservers: dns, Search: dnsSearch, Options: dnsOptions }),
  })
}

/** Docker's shows the digest, too. */
export function wholeImage({ image, task }: ServiceSpec): string {
  const name = task.command[0] ?? ''
  return image === undefined ? name : withDigest(name, image)
}

/** What is not limited is left out, as Docker does it. */
function resourcesInspection(resources: ServiceSpec['resources'] = {}) {
  const { limitMemoryOctets, limitNanoCpus, limitPids, reserveMemoryOctets, reserveNanoCpus } = resources
  return { Limits: present({ NanoCPUs: limitNanoCpus, MemoryBytes: limitMemoryOctets, Pids: limitPids }),
    Reservations: present({ NanoCPUs: reserveNanoCpus, MemoryBytes: reserveMemoryOctets }) }
}

/** A port stands in the place of the command: Docker has no such check. */
function healthInspection(health: NonNullable<ServiceSpec['health']>) {
  const { command, tcpPort, intervalMs, timeoutMs, retries, startPeriodMs } = givenHealth(health)
  const ns = (ms: number | undefined): number | undefined => ms === undefined ? undefined : ms * NS_PER_MS
  const test = tcpPort == null ? command && ['CMD', ...command] : ['TCP', String(tcpPort)]
  return present({
    Test: test, Interval: ns(intervalMs), Timeout: ns(timeoutMs), Retries: retries, StartPeriod: ns(startPeriodMs),
  })
}

function fileInspection(kind: 'Secret' | 'Config', file: ContentFile) {
  const { name, uid = 0, gid = 0, mode = 0o444 } = file
  return { File: { Name: placeOf(kind, file), UID: String(uid), GID: String(gid), Mode: mode }, [`${kind}Name`]: name }
}

function endpointInspection({ endpointMode, ports, scheduler, weights }: ServiceSpec) {
  return { Mode: endpointMode, Ports: ports.map(portInspection), Scheduler: scheduler,
    Weights: weights }
}

function portInspection({ protocol, target, published, mode, source, hostIp, family, allow }: PublishedPort) {
  return { Protocol: protocol, TargetPort: target, PublishedPort: published, PublishMode: mode,
    Source: source, Family: portFamily({ family, hostIp }), ...hostIp === undefined ? {} : { HostIp: hostIp },
    ...allow && { Allow: allow } }
}

function mountInspection(mount: MountInput) {
  const { type, source, target, readOnly, propagation, noCopy, labels, driverOptions, sizeOctets, mode } = mount
  return {
    Type: type, ...source === undefined ? {} : { Source: source }, Target: target,
    ...readOnly === true ? { ReadOnly: true } : {},
    ...propagation === undefined ? {} : { BindOptions: { Propagation: propagation } },
    ...(noCopy ?? labels ?? driverOptions) === undefined ? {} : { VolumeOptions: { NoCopy: noCopy, Labels: labels,
      ...driverOptions && { DriverConfig: { Name: 'local', Options: driverOptions } } } },
    ...sizeOctets === undefined && mode === undefined ? {} : { TmpfsOptions: { SizeBytes: sizeOctets, Mode: mode } },
  }
}

function policyInspection(policy: UpdatePolicy): Record<string, unknown> {
  return {
    Parallelism: policy.parallelism, Delay: policy.delayMs * NS_PER_MS,
    FailureAction: policy.failureAction, Monitor: policy.monitorMs * NS_PER_MS,
    MaxFailureRatio: policy.maxFailureRatio ?? 0, Order: policy.order,
  }
}

export function placeOf(kind: 'Secret' | 'Config', { name, target }: ContentFile): string {
  return target ?? (kind === 'Secret' ? name : `/${name}`)
}
