// What tapmesh needs from a host, and what happens without it. Error messages, `doctor` and the reference page derive
// from this table, and tests compare scripts/setup, the Debian package and the Vagrant provisioning with it.
import { adaptAdvice } from './daemonset.ts'
import { AbsentError } from './errors.ts'

type Need = Readonly<{
  /** Completes "…, so". */
  without: string
  /** `doctor` reports its absence as an error. That of the others is a note, until a feature in use fails. */
  isRequired?: boolean
}>

export type ProgramNeed = Need & Readonly<{
  programs: readonly string[]
  /** The package on Debian and Ubuntu. */
  debian: string
  /** Until that version of Debian's, another package had the program. */
  formerly?: Readonly<{ in: string; before: string }>
  fedora: string
  /** null: it is not in the official repositories. */
  arch: string | null
}>

export type ModuleNeed = Need & Readonly<{ modules: readonly string[] }>

const packaged = (name: string): Pick<ProgramNeed, 'debian' | 'fedora' | 'arch'> => ({ debian: name, fedora: name,
  arch: name })

export const PROGRAMS = {
  'nft': { programs: ['nft'], ...packaged('nftables'), isRequired: true,
    without: 'tasks have no egress, and published ports and host access do not work' },
  'util-linux': { programs: ['unshare', 'nsenter', 'setpriv', 'prlimit', 'chrt', 'taskset'], ...packaged('util-linux'),
    isRequired: true, without: 'tasks cannot run commands' },
  'mount': { programs: ['mount', 'umount'], ...packaged('util-linux'), debian: 'mount', isRequired: true,
    without: 'tasks cannot run commands' },
  // Debian 13 has a later util-linux that still includes it, so no version can make the package a dependency.
  'pivot_root': { programs: ['pivot_root'], ...packaged('util-linux'), debian: 'util-linux-extra',
    formerly: { in: 'util-linux', before: '2.41.2-4' },
    without: 'a host program cannot have a mount in a top-level directory that the host lacks' },
  'tar': { programs: ['tar'], ...packaged('tar'), isRequired: true,
    without: 'tasks cannot have secrets or configs, and volumes cannot be saved, loaded or moved' },
  'ip': { programs: ['ip'], ...packaged('iproute2'), fedora: 'iproute',
    without: '`tapmesh report` omits the interfaces and routes of the host' },
  'podman': { programs: ['podman'], ...packaged('podman'), without: 'images cannot be pulled, loaded or run' },
  'crun': { programs: ['crun'], ...packaged('crun'), without: 'containers cannot start' },
  'skopeo': { programs: ['skopeo'], ...packaged('skopeo'),
    without: 'a manager pulls an image to find its digest for a Docker client' },
  'tini-static': { programs: ['tini-static'], ...packaged('tini-static'), arch: null,
    formerly: { in: 'tini', before: '0.19.0-5' }, without: 'tasks with `--init` cannot start' },
  'libpcap': { programs: ['libpcap'], ...packaged('libpcap'), debian: 'libpcap0.8',
    without: '`tapmesh capture` does not work' },
} as const satisfies Record<string, ProgramNeed>

export const MODULES = {
  tun: { modules: ['tun'], isRequired: true, without: 'the daemon does not start' },
  nftables: { modules: ['nf_tables'], isRequired: true, without: PROGRAMS.nft.without },
  nat: { modules: ['nft_ct', 'nft_nat', 'nft_masq', 'nft_chain_nat'],
    without: 'tasks have no egress, and the ports of containers and host access do not work' },
  veth: { modules: ['veth'], without: 'tasks have no egress, and the ports of containers and routed pods do not work' },
  overlay: { modules: ['overlay'], without: PROGRAMS.podman.without },
  fib4: { modules: ['nft_fib_ipv4'],
    without: 'ports follow a change of the IPv4 addresses of the host only while the daemon runs, and a container on '
      + 'a bridge network cannot send from another subnet' },
  fib6: { modules: ['nft_fib_ipv6'],
    without: 'routed pods cannot use a network with IPv6, and a container on a bridge network cannot send from another '
      + 'IPv6 subnet' },
  fibInet: { modules: ['nft_fib_inet'],
    without: 'the policies of routed pods follow a change of the addresses of the host only while the daemon runs' },
  socket: { modules: ['nft_socket'],
    without: 'a client on the host that is bound to an interface cannot reach published ports' },
  dup4: { modules: ['nft_dup_ipv4'],
    without: 'a client on the host that is bound to an interface cannot reach published ports over IPv4' },
  dup6: { modules: ['nft_dup_ipv6'],
    without: 'a client on the host that is bound to an interface cannot reach published ports over IPv6' },
  tproxy: { modules: ['nft_tproxy'],
    without: 'fragmented datagrams reach published UDP ports only while the host tracks connections' },
  log: { modules: ['nft_log', 'nfnetlink_log'],
    without: 'policies are enforced on egress, but do not report the connections there' },
  conntrack: { modules: ['nf_conntrack_netlink'],
    without: '`tapmesh flows` omits egress, and old NAT entries stay until they expire' },
  redirect: { modules: ['sch_ingress', 'cls_u32', 'act_mirred'],
    without:
      'published ports are not served on ::1, and containers on bridge networks and tasks with ports in host mode '
      + 'have a further interface' },
} as const satisfies Record<string, ModuleNeed>

export type ModuleId = keyof typeof MODULES

/** `text` has the cause and the effect; `fix` is a command. */
export type Absence = Readonly<{ text: string; fix: string; isRequired: boolean }>

/** null: the table does not list the program. */
export function absenceOfProgram(program: string): Absence | null {
  const need = Object.values<ProgramNeed>(PROGRAMS).find(({ programs }) => programs.includes(program))
  if (need === undefined) return null
  const fallback = need.formerly === undefined ? '' : ` || apt install ${need.formerly.in}`
  return { text: `${program} is not installed, so ${need.without}`, fix: `apt install ${need.debian}${fallback}`,
    isRequired: need.isRequired === true }
}

/** The daemon probes the kernel when it starts. */
export function absenceOfModule(id: ModuleId): Absence {
  const { isRequired = false, modules, without }: ModuleNeed = MODULES[id]
  const names = modules.length === 1 ? `the module ${modules[0]}` : `one of the modules ${modules.join(', ')}`
  return { text: `the kernel lacks ${names}, so ${without}`, isRequired,
    fix: `modprobe -a ${modules.join(' ')} && systemctl restart tapmesh` }
}

export function absenceText({ fix, text }: Absence): string {
  return `${text}; run \`${adaptAdvice(fix)}\``
}

export function missingProgram(program: string): AbsentError {
  const absence = absenceOfProgram(program)
  return new AbsentError(absence === null ? `${program} is not installed` : absenceText(absence), { program })
}

export function missingModule(id: ModuleId): AbsentError {
  return new AbsentError(absenceText(absenceOfModule(id)), { modules: MODULES[id].modules.join(' ') })
}

/** @throws AbsentError for the first of `ids` that is missing */
export function requireModules(missing: ReadonlySet<ModuleId>, ...ids: ModuleId[]): void {
  for (const id of ids) if (missing.has(id)) throw missingModule(id)
}
