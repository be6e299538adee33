// Everything that installs tapmesh agrees with src/base/requirements.ts.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { type ProgramNeed, PROGRAMS } from '../../src/base/requirements.ts'

const NEEDS = Object.values<ProgramNeed>(PROGRAMS)
const read = (path: string): string => readFileSync(join(import.meta.dirname, '../..', path), 'utf8')
const rowsOf = (path: string, list: string): string[][] =>
  new RegExp(`readonly ${list}='\n([^']*)'`).exec(read(path))![1]!.split('\n').map(line => line.split(' '))
/** Without the lower bounds of versions. */
const relations = (field: string): string[] =>
  new RegExp(`^${field}: (.*)$`, 'm').exec(read('packaging/deb/control'))![1]!.replace(/ \(>= [^)]*\)/g, '').split(', ')
const relationOf = ({ debian, formerly }: ProgramNeed): string =>
  formerly === undefined ? debian : `${debian} | ${formerly.in} (<< ${formerly.before}~)`

test('the Debian package depends on the required programs, and recommends the others', t => {
  // 0.4.0 did not need it, and dpkg checks other dependencies only after it has replaced the files.
  t.deepEqual(relations('Pre-Depends'), ['libatomic1'])
  const libraries = ['libc6', 'libgcc-s1', 'libstdc++6']
  // Its removal script runs ip, and the manual runs tcpdump.
  const isDependency = (need: ProgramNeed) => need.isRequired === true || need === PROGRAMS.ip
  t.deepEqual(relations('Depends').sort(), [...libraries, ...NEEDS.filter(isDependency).map(relationOf)].sort())
  t.deepEqual(relations('Recommends').sort(),
    ['tcpdump', ...NEEDS.filter(need => !isDependency(need)).map(relationOf)].sort())
})

test('scripts/setup installs every entry, and with --demo the required ones', t => {
  const levels = ['needs_lab', 'needs_unit', 'needs_default'].map(list => rowsOf('scripts/setup.d/programs', list))
  for (const { debian, formerly, isRequired, programs } of NEEDS) {
    const rows = (isRequired ? levels[0]! : levels.flat()).filter(([program]) => programs.includes(program))
    t.true(rows.length > 0, programs[0])
    for (const [program, name] of rows) t.true([debian, formerly?.in].includes(name), `${program} is not in ${name}`)
  }
})

test('scripts/setup names the same packages of Fedora and Arch', t => {
  const renamed = new Map(
    rowsOf('scripts/setup.d/distributions', 'package_names').map(([name, ...rest]) => [name, rest]),
  )
  for (const { arch, debian, fedora, formerly } of NEEDS) {
    t.deepEqual(renamed.get(debian) ?? renamed.get(formerly?.in) ?? [debian, debian], [fedora, arch ?? '-'], debian)
  }
})

test('the Vagrant provisioning installs what the package only recommends', t => {
  const tools = /^readonly tools=\(([^)]*)\)/m.exec(read('vagrant/provision.sh'))![1]!.split(/\s+/)
  const absent = NEEDS.filter(need => need.isRequired !== true)
    .filter(({ debian, formerly }) => !tools.includes(debian) && !tools.includes(formerly?.in))
  t.deepEqual(absent, [])
})
