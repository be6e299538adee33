// Converts Docker's ContainerSpec to the fields of a request for a service.
import { contentId } from '../../cluster/secrets/rows.ts'
import { OPTION_ENTRIES_MAX } from '../../cluster/services/spec/task-options.ts'
import type { Fields } from './fields.ts'
import { mountInput } from './mount-spec.ts'

/** More than any IP address has. */
const ADDRESS_LENGTH_MAX = 64

/** @throws UsageError */
export function containerInput(container: Fields) {
  const image = container.text('Image')
  if (image === undefined) throw container.error('Image', 'is required')
  checkPrivileges(container.child('Privileges'))
  if ((container.text('Isolation') ?? 'default') !== 'default') throw container.error('Isolation', 'must be "default"')
  container.ignore('OpenStdin', 'the tasks of a service have no standard input')
  container.ignore('OomScoreAdj', 'tapmesh does not adjust the OOM score of tasks')
  const dns = container.child('DNSConfig')
  const graceMs = container.milliseconds('StopGracePeriod')
  return {
    image, entrypoint: container.texts('Command'), command: container.texts('Args'), env: envInput(container),
    workdir: container.text('Dir'), user: container.text('User'), groups: container.texts('Groups'),
    hostname: container.text('Hostname'), containerLabels: container.mapping('Labels'),
    init: container.flag('Init'), tty: container.flag('TTY'), readOnly: container.flag('ReadOnly'),
    stopSignal: container.text('StopSignal'), stopGraceMs: graceMs && Math.ceil(graceMs),
    hosts: hostsInput(container), dns: dns.texts('Nameservers'), dnsSearch: dns.texts('Search'),
    dnsOptions: dns.texts('Options'), sysctls: container.mapping('Sysctls'),
    capAdd: container.texts('CapabilityAdd'), capDrop: container.texts('CapabilityDrop'),
    resources: { ulimits: container.children('Ulimits').map(ulimit =>
      ({ name: ulimit.text('Name'), soft: ulimit.number('Soft') ?? 0, hard: ulimit.number('Hard') ?? 0 })) },
    ...healthInput(container.child('Healthcheck')),
    mounts: container.children('Mounts').map(mountInput),
    secrets: container.children('Secrets').map(reference => fileInput('Secret', reference)),
    configs: container.children('Configs').map(reference => fileInput('Config', reference)),
  }
}

/** Accepts only what tapmesh does anyway: the default seccomp profile, and no SELinux label or AppArmor profile. */
function checkPrivileges(privileges: Fields): void {
  const selinux = privileges.child('SELinuxContext')
  const seccomp = privileges.child('Seccomp')
  const apparmor = privileges.child('AppArmor')
  selinux.flag('Disable')
  if (seccomp.text('Mode') !== 'default') seccomp.refuse('Mode', 'containers always have the default profile')
  if (apparmor.text('Mode') !== 'disabled') apparmor.refuse('Mode', 'tasks have no AppArmor profile')
  for (const fields of [selinux, seccomp, apparmor, privileges]) fields.refuseUnread()
}

/** To Docker, a name without "=" unsets a variable of the image. */
function envInput(container: Fields): string[] {
  const env = container.texts('Env') ?? []
  const assignments = env.filter(entry => entry.includes('='))
  if (assignments.length < env.length) {
    container.warn('Env', 'has entries without "=", which are ignored: they do not unset variables of the image')
  }
  return assignments
}

/** Docker has the lines of a hosts file: "ADDRESS NAME [ALIAS...]". */
function hostsInput(container: Fields): string[] {
  let count = 0
  return (container.texts('Hosts') ?? []).flatMap(line => {
    const [address = '', ...names] = line.trim().split(/\s+/, OPTION_ENTRIES_MAX + 2)
    if (names.length === 0 || address.length > ADDRESS_LENGTH_MAX) {
      throw container.error('Hosts', 'must have entries of the form "ADDRESS NAME"')
    }
    if (address !== 'host-gateway') count += names.length
    if (count > OPTION_ENTRIES_MAX) throw container.error('Hosts', `must have at most ${OPTION_ENTRIES_MAX} names`)
    if (address !== 'host-gateway') return names.map(name => `${name}:${address}`)
    container.warn('Hosts', 'has an entry for "host-gateway", which is ignored: specify an IP address of the node')
    return []
  })
}

function healthInput(check: Fields) {
  const [kind, ...words] = check.texts('Test') ?? []
  check.ignore('StartInterval', 'checks run at the same interval during the start period')
  // Zero means that the value of the image applies.
  const time = (name: string): number | undefined => Math.ceil(check.milliseconds(name) ?? 0) || undefined
  const times = { intervalMs: time('Interval'), timeoutMs: time('Timeout'), startPeriodMs: time('StartPeriod'),
    retries: check.number('Retries') || undefined }
  if (kind === undefined) return Object.values(times).some(Boolean) ? { health: times } : {}
  if (kind === 'NONE') return { noHealthcheck: true }
  if (kind === 'CMD' && words.length > 0) return { health: { command: words, ...times } }
  if (kind === 'CMD-SHELL' && words.length > 0) return { health: { command: ['/bin/sh', '-c', words.join(' ')], ...times } }
  throw check.error('Test', 'must be ["NONE"], or "CMD" or "CMD-SHELL" followed by the command')
}

function fileInput(kind: 'Secret' | 'Config', reference: Fields) {
  if (reference.has('Runtime')) throw reference.error('Runtime', 'is not supported by tapmesh; specify File')
  const [id, name] = [reference.text(`${kind}ID`), reference.text(`${kind}Name`)]
  if (id !== undefined && name !== undefined && id !== contentId(kind === 'Secret' ? 'secret' : 'config', name)) {
    throw reference.error(`${kind}ID`, `does not belong to ${kind}Name`)
  }
  const file = reference.child('File')
  const owner = (field: string): number | undefined => {
    const text = file.text(field) ?? '0'
    if (!/^\d{1,10}$/.test(text)) throw file.error(field, 'must be a numeric ID')
    return Number(text) || undefined
  }
  return { name: name ?? id, target: file.text('Name'), uid: owner('UID'), gid: owner('GID'), mode: file.number('Mode') }
}
