// The host's half of `vagrant up`, from a checkout as Windows has it. Directories and scripts replace the machines.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { exec } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

const BINARY = 'image\0\r\n'
const FILES = {
  'scripts/package': '#!/bin/sh\necho "built $(cat src/main.ts)"\n',
  'src/main.ts': 'première\n',
  'src/main.test.ts': '',
  'docs/笔记.md': '',
  'vagrant/build.sh': `#!/bin/sh -e
    cd "$MACHINE"; rm -rf source built; mkdir source built; tar -C source -xzf source.tar.gz
    cd source; scripts/package | tee "../built/tapmesh_1~dev.$$_arm64.deb"\n`,
  'vagrant/provision.sh': `#!/bin/sh
    cd "$MACHINE"; echo $(cat packages/* token 2>/dev/null) $TAPMESH_PROXY
    rm -f token; mkdir -p identity\n`,
  'vagrant/verify.sh': '#!/bin/sh\necho "verified $*"; test ! -e "$MACHINE/broken"\n',
  'scripts/lab.d/first-steps.txt': 'first step\n',
}
const PROGRAMS = {
  dpkg: 'echo arm64',
  'apt-get': 'exit 0',
  'systemd-run': 'exit 0',
  tapmesh: 'test -e "$MACHINE/identity" || { echo "not in a cluster" >&2; exit 1; }; echo TMTKN-1',
}

function write(path: string, content: string, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content, { mode })
}

function windowsHost(t: Test) {
  const directory = mkdtempSync(join(tmpdir(), 'fake-machines-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const [project, machines] = [join(directory, 'Mes [Créations]'), join(directory, 'machines')]
  const edit = (path: string, text: string) => write(join(project, path), text.replaceAll('\n', '\r\n'))
  for (const entry of readdirSync(join(ROOT, 'vagrant'), { withFileTypes: true })) {
    if (entry.isFile()) edit(`vagrant/${entry.name}`, readFileSync(join(ROOT, 'vagrant', entry.name), 'utf8'))
  }
  for (const [path, text] of Object.entries(FILES)) edit(path, text)
  write(join(project, 'docs/ui.png'), BINARY)
  for (const [name, script] of Object.entries(PROGRAMS)) write(join(directory, name), `#!/bin/sh\n${script}\n`, 0o755)
  mkdirSync(machines)
  const provision = (names: string[], ...settings: string[]) =>
    exec(['env', `PATH=${directory}:${process.env['PATH']}`, ...settings, 'ruby',
      join(import.meta.dirname, 'fake-machines.rb'), project, machines, ...names], DEADLINE_MS)
  return { edit, machines, packages: join(project, 'dist', 'packages'), provision }
}

const skip = lacking({ tools: ['vagrant', 'ruby'] })
const BUILDS = 'node1: The host cannot build the package, so this machine builds it. That takes a few minutes.'

t.test('the first machine builds the package once, and again after a change', { skip }, async t => {
  const { edit, machines, packages, provision } = windowsHost(t)
  const first = await provision(['node1', 'node2'], 'LC_ALL=C', 'TAPMESH_PROXY=http://a:$b;c@proxy')
  t.same(first.stdout.trimEnd().split('\n'), [
    BUILDS,
    'node1: built première',
    'node1: built première http://a:$b;c@proxy',
    'node2: built première TMTKN-1 http://a:$b;c@proxy',
  ], first.stderr)
  t.equal(readFileSync(join(machines, 'node1/source/docs/ui.png'), 'utf8'), BINARY)
  t.same(readdirSync(join(machines, 'node1/source/src')), ['main.ts'])
  t.equal((await provision(['node2'])).stdout, 'node2: built première\n', 'a member gets no token')

  edit('src/main.ts', 'second\n')
  t.same((await provision(['node2', 'node1'])).stdout.trimEnd().split('\n'),
    [BUILDS, 'node1: built second', 'node2: built second', 'node1: built second'])
  t.equal(readdirSync(packages).length, 1)

  rmSync(join(machines, 'node1'), { recursive: true })
  t.match(await provision(['node1']), { code: 1, stderr: 'node1 would create a second cluster beside that of node2' })
})

t.test('a failure names its cause and the next step', { skip }, async t => {
  const { edit, packages, provision } = windowsHost(t)
  t.match(await provision(['node2']), { code: 1, stderr: 'node1 does not exist; run: vagrant up\n' })
  t.match(await provision(['node1'], 'TAPMESH_OFFLINE=1'), { code: 1, stderr: 'has no tapmesh package for arm64' })
  edit('vagrant/build.sh', '#!/bin/sh\necho "no compiler" >&2; exit 1\n')
  t.match(await provision(['node1']), { code: 1, stdout: 'node1: no compiler\n', stderr: 'node1: the build failed' })
  edit('vagrant/build.sh', '#!/bin/sh\nkill -KILL $PPID\n')
  t.match(await provision(['node1']), { code: 1, stderr: 'node1: the build failed' }, 'the connection is reset')
  write(join(packages, 'tapmesh_1_amd64.deb'), 'for another CPU')
  write(join(packages, 'tapmesh_1_arm64.deb'), 'released\n')
  t.match(await provision(['node2']), { code: 1, stderr: /^node1: .* failed: not in a cluster; run: vagrant prov/ })
  t.match(await provision(['node1'], 'TAPMESH_OFFLINE=1'), { code: 0, stdout: 'node1: released\n' })
})

t.test('`vagrant up` checks the running nodes once, and prints the first steps only if they work', { skip },
  async t => {
    const { machines, provision } = windowsHost(t)
    const up = (...words: string[]) => provision(['up', ...words])
    const checked = (node: string, nodes: string) => `${node}: Checking the cluster...\n${node}: verified ${nodes}\n`
    await provision(['node1'])
    t.same(await up('node1'), { code: 0, stdout: checked('node1', 'node1'), stderr: '' })
    await provision(['node2'])
    mkdirSync(join(machines, 'node3'))
    t.match(await up(), { code: 1, stderr: 'node3 is running, but is not in the cluster; run: vagrant up --provision' })
    t.match(await up('--no-provision'), { code: 0, stdout: checked('node1', 'node1 node2') })
    await provision(['node3'])
    const { stdout } = await up()
    t.equal(stdout.split('\n\n')[0] + '\n', checked('node1', 'node1 node2 node3'))
    t.match(stdout, 'first step')
    write(join(machines, 'node1/broken'), '')
    t.same(await up(), {
      code: 1,
      stdout: checked('node1', 'node1 node2 node3'),
      stderr: 'node1: the cluster does not work; fix the cause above and run: vagrant up\n',
    })
    write(join(machines, 'node1/halted'), '')
    t.same(await up('node3', 'node2'), { code: 0, stdout: checked('node2', 'node2 node3'), stderr: '' })
  })
