// The system calls that tasks in images may make: podman's default seccomp profile, in the format of an OCI runtime.
// The profile's conditions are resolved here.
import { readFileSync } from 'node:fs'
import { release } from 'node:os'

/**
 * From the package golang-github-containers-common, which podman needs. An administrator's copy in /etc comes first.
 */
const PROFILES = ['/etc/containers/seccomp.json', '/usr/share/containers/seccomp.json']

type Condition = Readonly<{ caps?: string[]; arches?: string[]; minKernel?: string }>
type Rule = Readonly<{
  names: string[]
  action: string
  args?: { index: number; value: number; valueTwo: number; op: string }[] | null
  errnoRet?: number
  includes?: Condition
  excludes?: Condition
}>
export type Profile = Readonly<{
  defaultAction: string
  defaultErrnoRet?: number
  archMap?: { architecture: string; subArchitectures: string[] }[]
  syscalls: Rule[]
}>

type Host = Readonly<{ architecture: string; kernel: string; capabilities: readonly string[] }>

/** The profile's architecture names, by Node's. */
const ARCHITECTURES: Readonly<Record<string, readonly [arch: string, name: string]>> = {
  x64: ['amd64', 'SCMP_ARCH_X86_64'], arm64: ['arm64', 'SCMP_ARCH_AARCH64'],
}

/** This host's filter, or null if it has no profile; then tasks run without one, as with --rootfs. */
export function hostFilter(capabilities: readonly string[]): Record<string, unknown> | null {
  for (const path of PROFILES) {
    try {
      return filterOf(JSON.parse(readFileSync(path, 'utf8')) as Profile,
        { architecture: process.arch, kernel: release(), capabilities })
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  return null
}

/** `linux.seccomp` of the runtime specification. */
export function filterOf(profile: Profile, { architecture, capabilities, kernel }: Host): Record<string, unknown> {
  const [arch, name] = ARCHITECTURES[architecture] ?? [architecture, '']
  const holds = ({ arches, caps, minKernel }: Condition): boolean[] => [
    ...caps?.length ? [caps.every(cap => capabilities.includes(cap))] : [],
    ...arches?.length ? [arches.includes(arch)] : [],
    ...minKernel ? [isAtLeast(kernel, minKernel)] : [],
  ]
  const { archMap = [], defaultAction, defaultErrnoRet, syscalls } = profile
  const own = archMap.filter(one => one.architecture === name)
  return {
    defaultAction, ...defaultErrnoRet === undefined ? {} : { defaultErrnoRet },
    architectures: own.flatMap(one => [one.architecture, ...one.subArchitectures]),
    syscalls: syscalls.filter(({ excludes = {}, includes = {} }) =>
      holds(includes).every(Boolean) && !holds(excludes).some(Boolean))
      .map(({ action, args, errnoRet, names }) => ({
        names, action, ...errnoRet === undefined ? {} : { errnoRet }, ...args?.length ? { args } : {},
      })),
  }
}

/** "6.1.0-18-amd64" is at least "4.8". */
function isAtLeast(kernel: string, least: string): boolean {
  const [[major = 0, minor = 0], [majorMin = 0, minorMin = 0]] = [kernel, least]
    .map(text => text.split('.').map(part => Number.parseInt(part, 10))) as [number[], number[]]
  return major !== majorMin ? major > majorMin : minor >= minorMin
}
