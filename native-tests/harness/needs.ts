// What a machine may lack for a test, so that it is skipped with that reason and does not fail.
import { execFileSync } from 'node:child_process'
import { accessSync, constants, existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pcapLibrary } from '../../src/kernel/libpcap.ts'
import { type Controller, findHierarchies } from '../../src/kernel/process/cgroup-limits.ts'

export type Needs = Readonly<{
  /** Commands on the PATH. */
  tools?: readonly string[]
  /** What packages bring besides commands: paths. */
  files?: readonly string[]
  /** Kinds of device that `ip link add` must know. */
  links?: readonly (keyof typeof LINKS)[]
  /** Control groups of version 2 that can be written, with cgroup.freeze. */
  cgroup2?: boolean
  /** Controllers of control groups that tasks can be limited by. */
  limits?: readonly Controller[]
  /** libpcap, for `tapmesh capture`. */
  libpcap?: boolean
  /** The optional package "cap", which is compiled where a compiler and libpcap-dev are. */
  cap?: boolean
  /** The optional package "raw-socket", which is compiled where a compiler is. */
  rawSocket?: boolean
  /** A commit of this project, which an unpacked archive or a shallow clone does not have. */
  commit?: string
  /** Kubernetes and Nomad. */
  orchestrators?: boolean
  /** The programs of DOCKER_CLIENTS. */
  dockerClients?: boolean
}>

/** Where `scripts/setup --full` puts Kubernetes and Nomad: bin/ and lib/cni/. */
export const ORCHESTRATORS = join(import.meta.dirname, '..', '..', 'node_modules', '.orchestrators')

const CLIENTS = join(import.meta.dirname, '..', '..', 'node_modules', '.docker-clients')
/** Clients of the Docker API, as `scripts/setup --full` installs them. Always set DOCKER_HOST for `docker`. */
export const DOCKER_CLIENTS = {
  docker: join(CLIENTS, 'bin', 'docker'),
  compose: join(CLIENTS, 'bin', 'docker-compose'),
  traefik: join(CLIENTS, 'bin', 'traefik'),
  prometheus: join(CLIENTS, 'bin', 'prometheus'),
} as const

const LINKS = {
  vxlan: ['name', 'lack1', 'type', 'vxlan', 'id', '1', 'dstport', '4789'],
  vlan: ['link', 'lack0', 'name', 'lack1', 'type', 'vlan', 'id', '7'],
  macvlan: ['link', 'lack0', 'name', 'lack1', 'type', 'macvlan', 'mode', 'bridge'],
} as const

const CGROUP = 'group=$(awk \'$3 == "cgroup2" { print $2; exit }\' /proc/self/mounts)/lack$$ '
  + '&& mkdir "$group" && test -e "$group/cgroup.freeze"; had=$?; rmdir "$group"; exit $had'

/** What is lacking, in words for the report of a skipped test; false when nothing is. */
export function lacking(needs: Needs): string | false {
  if (process.getuid?.() !== 0) return 'needs root'
  if (!usable('/dev/net/tun')) return 'needs /dev/net/tun'
  const unpacked = needs.orchestrators === true && lackingFromConda(ORCHESTRATORS, 'Kubernetes and Nomad')
    || needs.dockerClients === true && lackingFromConda(CLIENTS, 'clients of the Docker API')
  if (unpacked !== false) return unpacked
  const tool = needs.tools?.find(name => !works(['sh', '-c', `command -v ${name}`]))
  if (tool !== undefined) return `needs the command "${tool}"`
  const file = needs.files?.find(path => !existsSync(path))
  if (file !== undefined) return `needs ${file}`
  const link = needs.links?.find(kind => !works(['unshare', '--net', 'sh', '-c',
    `ip link add name lack0 type veth peer name lack2 && ip link add ${LINKS[kind].join(' ')}`]))
  if (link !== undefined) return `needs a kernel with ${link} devices`
  if (needs.cgroup2 === true && !works(['sh', '-c', CGROUP])) {
    return 'needs control groups of version 2 that can be written'
  }
  const hierarchies = needs.limits === undefined ? null : findHierarchies()
  const unlimited = needs.limits?.find(name => typeof hierarchies?.[name] === 'string')
  if (unlimited !== undefined) return `needs control groups that limit tasks by "${unlimited}"`
  if (needs.commit !== undefined && !works(['git', '-C', import.meta.dirname, 'cat-file', '-e',
    `${needs.commit}^{commit}`])) return `needs a clone with commit ${needs.commit} in its history`
  if (needs.rawSocket === true && !loads('raw-socket')) {
    return 'needs the optional package "raw-socket"'
  }
  if (needs.cap === true && !loads('cap')) return 'needs the optional package "cap"'
  return needs.libpcap === true && !hasLibpcap() ? 'needs libpcap' : false
}

function lackingFromConda(directory: string, name: string): string | false {
  if (existsSync(join(directory, '.complete'))) return false
  // SKIPS-ALLOWED has the first reason only.
  return works(['sh', '-c', '! command -v micromamba']) ? `needs micromamba, to install ${name}`
    : `needs ${name} from scripts/setup --full`
}

function usable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK | constants.W_OK)
    return true
  } catch {
    return false
  }
}

function works([file = '', ...args]: string[]): boolean {
  try {
    execFileSync(file, args, { stdio: 'ignore', timeout: 10_000 })
    return true
  } catch {
    return false
  }
}

function hasLibpcap(): boolean {
  try {
    return pcapLibrary() !== undefined
  } catch {
    return false
  }
}

function loads(name: string): boolean {
  try {
    createRequire(import.meta.url)(name)
    return true
  } catch {
    return false
  }
}
