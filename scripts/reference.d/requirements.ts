// docs/reference/requirements.md, from the table of what tapmesh needs from a host.
import { type ModuleNeed, MODULES, type ProgramNeed, PROGRAMS } from '../../src/base/requirements.ts'
import { code, page, sentence, table } from './markdown.ts'

export function requirementsPage(): string {
  return page('Host requirements', 'src/base/requirements.ts', [
    'tapmesh needs root on Linux 5.10 or later, on x86-64 or arm64 with glibc, and the POSIX shell and utilities.\n'
    + 'Its Node.js also needs libstdc++ and libatomic (`libatomic1` on Debian and Ubuntu).\n'
    + 'If a program or kernel module below is missing, only the features in its row stop.\n'
    + '[`tapmesh doctor`](doctor.md#requirements) reports a required one (in bold) as an error, and any other in a note.',
    '## Programs',
    'The Debian package depends on the required programs, and on `ip`. It recommends the others.',
    table(['Program', 'Debian and Ubuntu', 'Fedora', 'Arch', 'Without it'],
      Object.values<ProgramNeed>(PROGRAMS).map(need => [
        names(need.programs, need),
        debianPackage(need),
        code(need.fedora),
        need.arch === null ? 'from the AUR' : code(need.arch),
        sentence(need.without),
      ])),
    '## Kernel modules',
    'Each may also be built into the kernel, and the kernels of Debian have them all. The daemon probes them when it starts,\n'
    + "which loads them, so restart it after you install one. Ubuntu's cloud kernels keep some in\n"
    + '`linux-modules-extra-$(uname -r)`. In a container, the modules are those of its host.',
    table(['Module', 'Without it'],
      Object.values<ModuleNeed>(MODULES).map(need => [names(need.modules, need), sentence(need.without)])),
  ])
}

function names(list: readonly string[], { isRequired }: Pick<ModuleNeed, 'isRequired'>): string {
  const text = list.map(code).join(', ')
  return isRequired === true ? `__${text}__` : text
}

function debianPackage({ debian, formerly }: ProgramNeed): string {
  if (formerly === undefined) return code(debian)
  return `${code(debian)}; in older releases, ${code(formerly.in)}`
}
