// What an installation of the package tapmesh-overlay adds to a project, and the errors of one that cannot run.
import { copyFileSync, existsSync, globSync, readFileSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { useLab } from '../harness/lab.ts'
import { blockOf } from '../harness/pages.ts'
import { LEVEL_8_RELEASE, useReleaseSource } from '../harness/release.ts'
import { signalExample, startExample, untilRoundRobin } from '../library/example.ts'
import { testSupportIn } from './contents.ts'
import { inClone } from './in-clone.ts'
import { buildLibrary, FORMS } from './library-package.ts'
import { checkBesideRelease } from './release-program.ts'
import { useDirectory, UserProject } from './user-project.ts'

const SIZE_MAX_BYTES = 15e6
const RUNTIME = `node-linux-${process.arch}`
const OLD_VERSIONS = ['20.20.2', '24.24.0']
const OLDEST_SUPPORTED = '26.0.0'
const OPEN = `import { openOverlay, TapmeshError } from 'tapmesh-overlay'
  await openOverlay({ address: '192.168.56.11', subnet: '10.9.0.0/24', key: Buffer.alloc(32) }).then(
    overlay => overlay.close().then(() => console.log('opened')),
    error => console.log(error instanceof TapmeshError, error.code, error.message))`

const directory = useDirectory()
const lab = useLab({ nodes: 2, daemons: false, needs: { tools: ['npm', 'git', 'curl'], commit: LEVEL_8_RELEASE } })
const old = UserProject.linkedTo(directory, useReleaseSource(lab.lacks === false, 1, LEVEL_8_RELEASE))
const sources = new Map<string, string>()

async function installed(form: typeof FORMS[number], ...options: string[]): Promise<UserProject> {
  const project = new UserProject(directory, 'tapmesh-overlay')
  project.write('open.js', OPEN)
  await project.install(...options, sources.get(form)!)
  return project
}

/** @returns the path of its command */
async function installNode(version: string): Promise<string> {
  const project = new UserProject(directory, 'tapmesh-overlay')
  await project.install(`${RUNTIME}@${version}`)
  return project.path(`node_modules/${RUNTIME}/bin/node`)
}

for (const form of FORMS) {
  let project: UserProject

  lab.test(`${form}: it adds no Node.js, command or install script, and under 15 MB`, async t => {
    sources.set(form, await buildLibrary(form, directory))
    project = await installed(form)
    const files = globSync('node_modules/**', { cwd: project.directory })
    const manifests = files.filter(file => basename(file) === 'package.json').sort()
    t.same(manifests.map(dirname), [`node_modules/@koromix/koffi-linux-${process.arch}`,
      'node_modules/tapmesh-overlay'])
    for (const file of manifests) {
      const { bin, scripts } = JSON.parse(readFileSync(project.path(file), 'utf8'))
      t.strictSame([bin, scripts], [undefined, undefined], file)
    }
    t.same(files.filter(file => file.endsWith('.gyp')), [], 'npm has nothing to compile')
    t.notOk(existsSync(project.path('node_modules/.bin')))
    t.equal(await project.run('npm', 'run', '--silent', 'runtime'), await project.run('node', '-p', 'process.execPath'))
    t.same(testSupportIn(files), [])
    t.match(readFileSync(project.path('node_modules/tapmesh-overlay/dist/third-party-notices.txt'), 'utf8'),
      /^==== koffi [^]*^==== netlink /m)
    const bytes = Number.parseInt(await project.run('du', '--summarize', '--block-size=1', 'node_modules'))
    t.ok(bytes < SIZE_MAX_BYTES, `${(bytes / 1e6).toFixed(1)} MB`)
  })

  lab.test(`${form}: its example passes a strict type check, and runs`, async t => {
    copyFileSync(project.path('node_modules/tapmesh-overlay/examples/vip.ts'), project.path('vip.mts'))
    project.write('mistake.ts', `import type { TapmeshError } from 'tapmesh-overlay'
      export const isConflict = (error: TapmeshError) => error.code === 'TM_CONFLCT'\n`)
    t.match(await project.typeErrors('vip.mts', 'mistake.ts'), /^mistake\.ts\(2,\d+\): error TS2367: .*\n$/)
    const examples = await startExample(lab, project.path('vip.mts'))
    await untilRoundRobin(lab, 'node1', 'client', lab.nodes)
    for (const [index, node] of lab.nodes.entries())
      t.equal(await signalExample(lab, node, examples[index]!, 'TERM'), 0)
  })

  lab.test(`${form}: under the name tapmesh, it runs a program for 0.4.0 unchanged`, async t => {
    const renamed = new UserProject(directory, 'tapmesh/overlay')
    await renamed.install(`tapmesh@${form === 'tarball' ? 'file:' : ''}${sources.get(form)}`)
    t.equal(await renamed.typeErrors('release-0.4.0.ts'), '')
    await checkBesideRelease(t, lab, old, renamed, 'node1')
  })
}

lab.test('the commands of the guide install it', async t => {
  const project = new UserProject(directory, 'tapmesh-overlay')
  project.write('open.js', OPEN)
  const commands = blockOf('install', 'Install only the library', 'sh')
  await inClone(commands.replace('PROJECT', project.directory).replace('VERSION', '*'), directory,
    ['npm_config_audit=false'])
  t.equal(await lab.out('node1', process.execPath, project.path('open.js')), 'opened\n')
})

lab.test('it forwards and balances on the oldest supported Node.js', async t => {
  const project = await installed('tarball')
  project.runtime = [await installNode(OLDEST_SUPPORTED), '--disable-warning=ExperimentalWarning']
  await checkBesideRelease(t, lab, old, project, 'node1')
})

lab.test('an older Node.js gets TM_ABSENT', async t => {
  const project = await installed('tarball')
  for (const version of OLD_VERSIONS) {
    t.equal(await lab.out('node1', await installNode(version), project.path('open.js')),
      `true TM_ABSENT the overlay requires Node.js 26 or later, but this is v${version}; upgrade Node.js\n`)
  }
})

lab.test('without optional dependencies, it names the missing package', async t => {
  const project = await installed('tarball', '--omit=optional')
  t.match(await lab.out('node1', process.execPath, project.path('open.js')),
    /^true TM_ABSENT .*@koromix\/koffi-linux-\w+, which is not installed; run "npm install --include=optional"/)
})
