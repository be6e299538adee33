// The HostConfig of a container. A field that tapmesh cannot apply is refused if the container would then be less
// isolated or could not do its job, and otherwise ignored with a warning.
import type { ContainerRecord } from '../../daemon/store/container-record.ts'
import { type JsonObject, setAt } from '../values/paths.ts'
import { OPTIONS } from '../options/table.ts'
import type { Fields } from '../options/fields.ts'

const RESTART_POLICIES = ['no', 'always', 'unless-stopped', 'on-failure'] as const
/** The kernel's default. */
const CPU_PERIOD_MICROS = 100_000

/** The values that describe what tapmesh does anyway, and the advice for any other. */
const FIXED: Readonly<Record<string, readonly [allowed: readonly string[], advice: string]>> = {
  IpcMode: [['private', 'shareable'], 'each container has its own IPC namespace, so share a volume instead'],
  Isolation: [['default'], 'remove it'],
  PidMode: [[], 'each container has its own PID namespace, so use `tapmesh run -- PROGRAM` for a host process'],
  Runtime: [['runc', 'crun'], 'containers always run with crun, so remove it'],
  UsernsMode: [['host'], 'remove it'],
  VolumeDriver: [['local'], 'use the driver "local", whose options can mount NFS or CIFS'],
}

export function checkHostConfig(host: Fields): void {
  for (const [name, [allowed, advice]] of Object.entries(FIXED)) {
    if (!allowed.includes(host.text(name) ?? '')) host.refuse(name, advice)
  }
  host.refuse('Privileged', 'specify the capabilities and devices with --cap-add and --device')
  host.refuse('DeviceRequests', 'specify the device files with --device')
  for (const name of ['MaskedPaths', 'ReadonlyPaths']) host.refuse(name, "Docker's default paths apply, so remove it")
  host.text('ContainerIDFile') // the client writes it
  host.texts('DeviceCgroupRules')
  host.ignore('DeviceCgroupRules', 'containers cannot create device files; use --device')
  host.ignore('Links', 'containers on one network find each other by name')
  host.ignore('UTSMode', 'each container has its own UTS namespace; use --hostname', 'text')
  if (host.text('CgroupnsMode') !== 'private')
    host.ignore('CgroupnsMode', 'each container has its own cgroup namespace')
  host.ignore('CgroupParent', 'all containers are in tapmesh.slice', 'text')
  host.ignore('StorageOpt', 'the writable layer has no options', 'mapping')
  ignoreResources(host)
}

/** Containers have no SELinux label and no AppArmor profile. */
export function readSecurityOptions(host: Fields): Pick<ContainerRecord, 'noNewPrivileges'> {
  let noNewPrivileges = false
  for (const option of host.texts('SecurityOpt') ?? []) {
    if (/^no-new-privileges(?:[=:](?:true|false))?$/.test(option)) {
      noNewPrivileges = !option.endsWith('false')
    } else if (/^seccomp[=:]unconfined$/.test(option)) {
      host.warn('SecurityOpt', 'is not fully applied: containers always have the default seccomp profile')
    } else if (!/^(?:label[=:]disable|apparmor[=:]unconfined)$/.test(option)) {
      throw host.error('SecurityOpt', 'has an option that tapmesh does not support; keep only no-new-privileges')
    }
  }
  return { noNewPrivileges }
}

export function ignoreResources(host: Fields): void {
  const reason = 'tapmesh limits only memory, CPU time and the number of processes'
  for (const name of ['BlkioWeight', 'CpuRealtimePeriod', 'CpuRealtimeRuntime', 'CpuShares', 'MemoryReservation',
    'OomScoreAdj']) host.ignore(name, reason, 'number')
  for (const name of ['CpusetCpus', 'CpusetMems']) host.ignore(name, reason, 'text')
  for (const name of ['DeviceReadBps', 'DeviceReadIOps', 'DeviceWriteBps', 'DeviceWriteIOps', 'WeightDevice']) {
    host.ignore(`Blkio${name}`, reason)
  }
  host.ignore('OomKillDisable', reason, 'flag')
  // The docker CLI sends -1 by default.
  if ((host.number('MemorySwappiness') ?? -1) !== -1) host.warn('MemorySwappiness', `is ignored: ${reason}`)
  if (host.number('MemorySwap') !== 2 * (host.number('Memory') ?? 0)) {
    host.ignore('MemorySwap', 'a container can use as much swap as memory')
  }
}

/** The options of the table whose field starts with `prefix`, as a request for a task. */
export function readHostOptions(host: Fields, prefix = ''): JsonObject {
  const request: JsonObject = {}
  const [quota = 0, period] = [host.number('CpuQuota'), host.count('CpuPeriod')]
  const nanoCpus = Math.round(quota / (period || CPU_PERIOD_MICROS) * 1e9)
  // An inspection has both.
  if (quota > 0 && (host.number('NanoCpus') || nanoCpus) !== nanoCpus) {
    throw host.error('CpuQuota', 'conflicts with NanoCpus; specify only one')
  }
  if (quota > 0) setAt(request, 'resources.limitNanoCpus', nanoCpus)
  for (const { codec, field, hostConfig } of OPTIONS) {
    if (hostConfig === undefined || !field.startsWith(prefix)) continue
    setAt(request, field, (codec.fromContainer ?? codec.fromDocker)!(host, hostConfig.name))
  }
  return request
}

export function readRestartPolicy(host: Fields, autoRemove: boolean): ContainerRecord['restart'] {
  const fields = host.child('RestartPolicy')
  const policy = RESTART_POLICIES.find(one => one === (fields.text('Name') ?? 'no'))
  const maxRetries = fields.count('MaximumRetryCount') ?? 0
  if (policy === undefined) throw fields.error('Name', `must be one of ${RESTART_POLICIES.join(', ')}`)
  if (!Number.isInteger(maxRetries) || (maxRetries > 0 && policy !== 'on-failure')) {
    throw fields.error('MaximumRetryCount', 'must be a whole number, and requires the policy on-failure')
  }
  if (autoRemove && policy !== 'no') throw host.error('RestartPolicy', 'conflicts with AutoRemove; specify only one')
  return { policy, maxRetries }
}
