// The files that a task has of its own in /etc: who answers names, its host name, and who it is
// itself. They stand in the task's folder and are mounted upon those of the host, in the task's
// mount namespace only. So they are written in place: a new file would not be seen.
import { existsSync, linkSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { readOrEmpty } from '../../../base/read-file.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import { HOST_RESOLV_CONF, renderResolvConf } from '../../network/dns/resolv-conf.ts'
import { chosenOf } from '../../network/endpoints/outside.ts'
import type { Needs } from '../../network/parts.ts'
import { prepareLayer } from '../images/layers.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { prepareCgroupView, type TaskGroup } from './cgroup-view.ts'
import { bindLine } from './fstab.ts'
import { writeGenerated } from './generated-files.ts'
import { resolveHosts } from './host-gateway.ts'
import { hostHosts, hostResolvConf } from './host-network.ts'
import { inOrder, mountAbove, type OwnMount, ownMount, ownMounts } from './own-mounts.ts'
import { type Covering, HOST_ROOT, inRoot, withoutLinks } from './rootfs.ts'
import { hostnameOf } from './view.ts'

type Parts = Needs<'config' | 'state'>

/** Folder where log, exit status and files of a task are kept. */
export function taskDirectory(parts: Pick<Parts, 'config'>, task: Pick<TaskRecord, 'id'>): string {
  return `${parts.config.paths.state}/tasks/${task.id}`
}

const HOST_NSSWITCH = '/etc/nsswitch.conf'
/** A cache of names for the whole host: its answers would be those of other networks. */
const HOST_NAME_CACHE = '/run/nscd'
/** The empty folder that hides it. */
const NO_NAME_CACHE = 'nscd'

/** Files of a task that take the place of the host's, and how each of them is filled. */
export const TASK_FILES = {
  'resolv.conf': HOST_RESOLV_CONF,
  'hosts': '/etc/hosts',
  'hostname': '/etc/hostname',
} as const

/** Write the files whose generated text has changed: addresses may change, and so may the host's files. */
export function writeTaskFiles(parts: Parts, task: TaskRecord): void {
  const directory = taskDirectory(parts, task)
  makeDirectory(directory, 0o700)
  writeGenerated(directory, { ...task.networkContainer === undefined && nameFiles(parts, task),
    ...task.runtime === 'crun' ? {} : plainFiles(parts, task, directory) })
  refreshed.delete(task)
}

/** As in Docker, a guest has the very files of the task whose network it uses, so it sees a VPN client's name servers. */
export function shareTaskFiles(parts: Parts, guest: TaskRecord, target: TaskRecord): void {
  const directory = taskDirectory(parts, guest)
  makeDirectory(directory, 0o700)
  for (const name of Object.keys(TASK_FILES)) {
    rmSync(`${directory}/${name}`, { force: true })
    linkSync(`${taskDirectory(parts, target)}/${name}`, `${directory}/${name}`)
  }
}

/** What the files of each task were last refreshed from. */
const refreshed = new WeakMap<TaskRecord, string>()

/** As writeTaskFiles(), for a running task: its directory is not read unless one of the texts that it sees changes. */
export function refreshTaskFiles(parts: Parts, task: TaskRecord): void {
  const sources = JSON.stringify([nameFiles(parts, task), task.runtime === 'crun' || readOrEmpty(HOST_NSSWITCH)])
  if (refreshed.get(task) !== sources) writeTaskFiles(parts, task)
  refreshed.set(task, sources)
}

function nameFiles(parts: Parts, task: TaskRecord): Record<keyof typeof TASK_FILES, string> {
  const hostname = hostnameOf(task)
  const resolvConf = readOrEmpty(HOST_RESOLV_CONF)
  const hosts = resolveHosts(parts, task)
  return {
    'resolv.conf': task.hostNetwork === true ? hostResolvConf(resolvConf, task)
      : renderResolvConf(resolvConf, task.dnsSearch, task.dnsOptions),
    'hosts': task.hostNetwork === true ? hostHosts(hosts)
      : renderHosts(hostname, namedAddresses(task, parts.state.networks.list()), hosts),
    'hostname': `${hostname}\n`,
  }
}

function plainFiles(parts: Parts, task: TaskRecord, directory: string): Record<string, string> {
  makeDirectory(`${directory}/${NO_NAME_CACHE}`, 0o755)
  const mounts = ownMounts(parts, task, directory)
  const nsswitch = readOrEmpty(HOST_NSSWITCH)
  const resolvesAsHost = task.hostNetwork === true && ![task.dns, task.dnsSearch, task.dnsOptions].some(list => list?.length)
  return {
    'nsswitch.conf': resolvesAsHost ? nsswitch : renderNsswitch(nsswitch),
    'fstab': renderFstab(directory, target => canCover(HOST_ROOT, target, mounts), task.hostNetwork !== true),
  }
}

/**
 * The source of one of TASK_FILES in a container. Programs find their container's ID by looking for Docker's
 * "containers/ID/" in /proc/self/mountinfo, so the file is mounted through a hard link with such a path.
 */
export function containerFile(directory: string, name: string): string {
  return `${directory}/containers/${basename(directory)}/${name}`
}

/** What the shim mounts for crun: the view of the task's cgroups, and its layer if it has an image. */
export function prepareContainer(rootfs: string, directory: string, layer: string | null,
  groups: readonly TaskGroup[]): void {
  for (const name of Object.keys(TASK_FILES)) {
    const link = containerFile(directory, name)
    makeDirectory(dirname(link), 0o700)
    rmSync(link, { force: true })
    linkSync(`${directory}/${name}`, link)
  }
  const view = prepareCgroupView(directory, groups)
    .map(({ source, target }) => `${bindLine(source, target, ['ro', 'nosuid', 'nodev', 'noexec'])}\n`)
  writeFileSync(`${directory}/fstab`, view.join('') + CRUN_FSTAB + (layer === null ? '' : prepareLayer(layer, rootfs)))
}

/**
 * Where the task's own name leads: programs tell the others what they find there. They are not to
 * tell the address in the network of published ports, which only nodes reach. A task without
 * networks has its egress address, as on Docker's default bridge.
 */
export function namedAddresses({ endpoints, wayOut }: Pick<TaskRecord, 'endpoints' | 'wayOut'>,
  networks: readonly Pick<NetworkRecord, 'id' | 'vni' | 'subnet' | 'subnet6'>[]): string[] {
  if (wayOut && endpoints.every(({ network }) => network === wayOut.ingress)) return [wayOut.address]
  const chosen = chosenOf(endpoints.map(({ address, network: which, noIpv6 }) => {
    const network = networks.find(({ id }) => id === which)
    return { address, address6: network && noIpv6 === undefined ? ipv6Of(network, address) : null, vni: network?.vni ?? 0 }
  }))
  return [...chosen.map(({ address }) => address), ...chosen.flatMap(({ address6 }) => address6 ?? [])]
}

/**
 * What stands in every hosts file, and the task's own name for each of its addresses.
 * @param extra from --host: "NAME:ADDRESS"
 */
export function renderHosts(hostname: string, addresses: readonly string[], extra: readonly string[] = []): string {
  const [first = ''] = hostname.split('.')
  const names = first === hostname ? hostname : `${hostname} ${first}`
  return [
    '127.0.0.1\tlocalhost',
    '::1\tlocalhost ip6-localhost ip6-loopback',
    'ff02::1\tip6-allnodes',
    'ff02::2\tip6-allrouters',
    ...extra.map(entry => entry.replace(/^(.*?):(.*)$/, '$2\t$1')),
    ...addresses.map(address => `${address}\t${names}`),
    '',
  ].join('\n')
}

/**
 * Names of hosts are asked for by files and DNS alone: other ways, such as the socket of
 * systemd-resolved, lead past the task's network to the host.
 */
export function renderNsswitch(hostText: string): string {
  return hostText.replace(/^hosts:.*$/m, 'hosts: files dns')
}

/**
 * What is mounted in the mount namespace of a task, by one mount(8): fstab(5). A fresh sysfs shows
 * the devices of this network namespace, not those of the machine. Nothing is mounted where the
 * host has no such file: there is nothing to mount it on.
 * @param ownSysfs false on the host network, where the kernel refuses to mount the same sysfs on itself
 */
export function renderFstab(directory: string, exists: (path: string) => boolean, ownSysfs = true): string {
  return [
    ...ownSysfs ? ['task /sys sysfs defaults 0 0'] : [],
    ...mountedFiles(HOST_ROOT, directory).filter(({ target }) => exists(target))
      .map(({ source, target }) => bindLine(source, target)),
    '',
  ].join('\n')
}

/**
 * What of a task's folder is seen in place of what its file system has.
 * @param root the task's file system: of an unpacked one fewer files are covered
 */
export function mountedFiles(root: string, directory: string,
): Readonly<{ source: string; target: string }>[] {
  const files = root === HOST_ROOT ? { ...TASK_FILES, 'nsswitch.conf': HOST_NSSWITCH,
    [NO_NAME_CACHE]: HOST_NAME_CACHE } : TASK_FILES
  return Object.entries(files).map(([name, target]) => ({ source: `${directory}/${name}`, target }))
}

/** The same for a plain command with mounts of its own, as one of these. @param mounts in their order */
export function mountedAmong(mounts: readonly OwnMount[], directory: string, readOnly: boolean): OwnMount[] {
  // Often /etc/resolv.conf is a link to /run, which may be the task's own.
  const isMade = (target: string) => target.startsWith('/etc/') && !mounts.some(mount => mount.target === target)
    && mountAbove(withoutLinks(HOST_ROOT, target) ?? target, mounts)?.takesFolders === true
  const files = mountedFiles(HOST_ROOT, directory)
    .filter(({ target }) => canCover(HOST_ROOT, target, mounts) || isMade(target))
  return inOrder(HOST_ROOT, [...files.map(({ source, target }) =>
    ownMount({ type: 'bind', source, target, readOnly }, name => name)), ...mounts])
}

/** Whether a file of the task's folder can lie there: it has a place, and nothing that the task was given. */
export function canCover(root: string, target: string, mounts: readonly Covering[]): boolean {
  if (mounts.some(mount => mount.target === target)) return false
  if (root !== HOST_ROOT) return withoutLinks(root, target, mounts) !== null // the runtime makes a place
  const at = inRoot(root, target, mounts)
  return at !== null && existsSync(at)
}

/**
 * crun looks at the control groups of the host, and refuses those that mix both versions. It needs
 * none: tasks have theirs from us. So it sees none.
 */
const CRUN_FSTAB = 'task /sys/fs/cgroup tmpfs ro,mode=555 0 0\n'
