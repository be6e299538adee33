// scripts/release in a scratch repository that has this tree's versioned files. Scripts replace the release set and for
// packaging, which have their own tests.
import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { cpSync, existsSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { ScratchRepository } from '../../src/base/scratch-repository.test-kit.ts'
import { ownManifest } from '../../src/base/version.ts'
import { versionEdits } from './edits.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const readOwn = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const OLDER = '## 1.1.0 (2030-01-01)\n\n- Older.\n'
/** Each call is logged, and runs the commands that the test has put in .git/before-NAME. */
const logged = (name: string): string =>
  `#!/bin/sh\necho "${name} $*" >>.git/calls\n[ ! -e .git/before-${name} ] || . .git/before-${name}\n`
const PACKAGE = `${logged('package')}
version=$(sed -n 's/^  "version": "\\(.*\\)",$/\\1/p' package.json)
[ "$2" != --library ] || exec tar -czf "$4/tapmesh-overlay-$version.tgz" package.json
umask 022 && rm -rf .git/tree && mkdir -p .git/tree/DEBIAN "\${5:-$3}"
for file in cap/build/Release/cap.node \${second-raw-socket/build/Release/raw.node}; do
  install -D /dev/null .git/tree/$file
done
[ "$1" = deb ] || exec tar -czf "$3/tapmesh-$version.tgz" .git/tree
printf '%s\\n' 'Package: tapmesh' "Version: $version" "Architecture: $3" 'Maintainer: -' 'Description: -' \\
  >.git/tree/DEBIAN/control
dpkg-deb --root-owner-group -Znone --build .git/tree "$5" >/dev/null
`

class Project extends ScratchRepository {
  constructor(t: ExecutionContext) {
    super(t)
    for (const path of ['scripts/release', 'scripts/release.d']) {
      cpSync(join(ROOT, path), join(this.root, path), { recursive: true })
    }
    for (const path of ['node_modules', 'src']) symlinkSync(join(ROOT, path), join(this.root, path))
    this.write({ 'scripts/test': logged('test'), 'scripts/package': PACKAGE }, 0o755)
    this.commit({
      ...versionEdits(readOwn, '1.2.0-dev'),
      '.git/calls': '',
      '.gitignore': 'dist/\n',
      'CHANGELOG.md': `# Changelog\n\n## Unreleased\n\n### Fixed\n\n- Newer.\n\n${OLDER}`,
    })
  }

  release(...args: string[]): SpawnSyncReturns<string> {
    return spawnSync('scripts/release', args, { cwd: this.root, env: this.env, encoding: 'utf8' })
  }

  /** The subjects of the commits with their tags, newest first, and any uncommitted changes. */
  state(): string[] {
    const log = this.git('log', '--format=%s%d', '--decorate-refs=refs/tags')
    return `${log}\n${this.git('status', '--porcelain')}`.trim().split('\n')
  }

  /** The script and the first argument of each call so far. */
  calls(): string[] {
    return readFileSync(join(this.root, '.git/calls'), 'utf8').match(/^(?:test .*|package \w+)/gm) ?? []
  }
}

const withDpkg = spawnSync('dpkg-deb', ['--version']).status === 0 ? test : test.skip
const RELEASED = ['Start version 1.2.1-dev', 'Release 1.2.0 (tag: v1.2.0)', 'Change']
const TESTS = 'test --release --resume'
const BUILDS = ['package deb', 'package deb', 'package npm', 'package npm']

test('every file that has the version of the tree has the same one', t => {
  for (const [path, text] of Object.entries(versionEdits(readOwn, ownManifest().version))) {
    if (path.endsWith('.json')) t.true(text === readOwn(path), path)
  }
})

withDpkg('a release is tested, committed, packaged and tagged, and the next version starts', t => {
  const project = new Project(t)
  t.like(project.release('1.2.0'), { status: 0, stderr: '' })
  t.deepEqual(project.state(), RELEASED)
  t.deepEqual(project.calls(), [TESTS, ...BUILDS])
  for (const [revision, version] of [['v1.2.0', '1.2.0'], ['HEAD', '1.2.1-dev']]) {
    const json = (path: string): unknown => JSON.parse(project.git('show', `${revision}:${path}`))
    t.like(json('package.json'), { version })
    t.like(json('package-lock.json'), { version, packages: { '': { version } } })
    t.like(json('docs/openapi.json'), { info: { version } })
    for (const page of ['tutorial', 'tutorial.zh-CN', 'how-to/install', 'how-to/production']) {
      const versions = project.git('show', `${revision}:docs/${page}.md`).match(/(?<=[ (])\d+\.\d+\.\d+(?=\)|$)/gm)
      t.deepEqual([...new Set(versions)], ['1.2.0'], page)
    }
  }
  const undated = (revision: string): string =>
    `${project.git('show', `${revision}:CHANGELOG.md`).replace(/\d{4}-\d\d-\d\d/, 'DATE')}\n`
  const entries = `## 1.2.0 (DATE)\n\n### Fixed\n\n- Newer.\n\n${OLDER}`
  t.is(undated('v1.2.0'), `# Changelog\n\n${entries}`)
  t.is(undated('HEAD'), `# Changelog\n\n## Unreleased\n\n${entries}`)
  const options = { cwd: join(project.root, 'dist/packages/1.2.0'), env: { LC_ALL: 'C' }, encoding: 'utf8' } as const
  t.like(spawnSync('sha256sum', ['--check', 'SHA256SUMS'], options), {
    status: 0,
    stdout: 'tapmesh_1.2.0_amd64.deb: OK\ntapmesh_1.2.0_arm64.deb: OK\ntapmesh-1.2.0.tgz: OK\n'
      + 'tapmesh-overlay-1.2.0.tgz: OK\n',
  })
  t.regex(project.release('1.2.0').stderr, /^release: version 1\.2\.0 is not later than 1\.2\.1-dev/)
  t.regex(project.release('1.3.0').stderr, /^release: CHANGELOG\.md has no entries/)
  t.deepEqual(project.calls(), [TESTS, ...BUILDS])
})

test('a bad version, a dirty tree, an existing tag and a detached HEAD are refused before the tests', t => {
  const project = new Project(t)
  const refuses = (args: string[], status: number, message: RegExp): void => {
    const result = project.release(...args)
    t.is(result.status, status)
    t.regex(result.stderr, message)
  }
  for (const args of [[], ['v1.2.0'], ['1.2'], ['1.02.0'], ['1.2.0-dev']]) refuses(args, 2, /MAJOR\.MINOR\.PATCH/)
  refuses(['1.1.9'], 1, /is not later than 1\.2\.0-dev/)
  project.write({ untracked: '' })
  refuses(['1.2.0'], 1, /the working tree has changes.*\n\?\? untracked/)
  project.commit()
  project.git('tag', 'v1.2.0')
  refuses(['1.2.0'], 1, /tag v1\.2\.0 already exists/)
  project.git('checkout', '--detach')
  refuses(['1.3.0'], 1, /HEAD is detached/)
  t.deepEqual(project.calls(), [])
})

test('--since is accepted, and skips no test', t => {
  const project = new Project(t)
  project.write({ '.git/before-test': 'exit 1' })
  t.is(project.release('1.2.0', '--since').status, 2)
  t.regex(project.release('--since', 'HEAD', '1.2.0').stderr, /--since has no effect/)
  t.deepEqual(project.calls(), [TESTS])
})

withDpkg('after a failure at any step, the next run continues', t => {
  const project = new Project(t)
  const failsWith = (path: string, script: string, message: RegExp, state: string[]): void => {
    project.write({ [path]: `#!/bin/sh\n${script}\n` }, 0o755)
    const { status, stderr } = project.release('1.2.0')
    t.is(status, 1)
    t.regex(stderr, message)
    t.deepEqual(project.state(), state)
    rmSync(join(project.root, path))
  }
  failsWith('.git/before-test', 'exit 1', /the release set has not passed/, ['Change'])
  failsWith('.git/before-test', 'git commit -q --amend -m Change -m Again', /HEAD moved during the tests/, ['Change'])
  failsWith('.git/hooks/pre-commit', 'exit 1', /git commit failed/, ['Change'])
  failsWith('.git/before-package', '[ "$3" != arm64 ] || exit 1', /did not build .*arm64/, ['Release 1.2.0', 'Change'])
  failsWith('.git/before-package', 'second=', /amd64\.deb lacks raw-socket/, ['Release 1.2.0', 'Change'])
  t.false(existsSync(join(project.root, 'dist/packages/1.2.0')))
  project.write({ '.git/calls': '' })
  failsWith('.git/hooks/pre-commit', 'exit 1', /git commit failed/, RELEASED.slice(1))
  t.is(project.release('1.2.0').status, 0)
  t.deepEqual(project.state(), RELEASED)
  t.deepEqual(project.calls(), BUILDS, 'finished steps are not repeated')
})
