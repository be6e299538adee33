// Installation with npm from a git URL of a branch of built files, locally and globally, and the types and errors that
// a dependent program sees.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { versionLine } from '../../src/api/cli/version.ts'
import { useLab } from '../harness/lab.ts'
import { checkLibraryExample } from './library-example.ts'
import { mainJob } from './main-job.ts'
import { plain, ROOT, startInstalled } from './npm-installed.ts'

const folder = mkdtempSync(join(tmpdir(), 'tapmesh-git-'))
const project = join(folder, 'project')
const repository = join(folder, 'tapmesh.git')
const address = `git+file://${repository}#release`
const inProject = join(project, 'node_modules', '.bin', 'tapmesh')
const lab = useLab({ nodes: 2, daemons: false, needs: { tools: ['npm', 'git', 'ping', 'curl'] } })

t.teardown(() => rmSync(folder, { recursive: true, force: true }))

lab.test('a branch of built files is created only once', async t => {
  const make = () => plain(join(ROOT, 'scripts', 'package'), 'git', '--out', repository)
  t.match(await make(), { code: 0, stdout: /npm install --global git\+URL#release\n.*#release-overlay\n$/ })
  t.match(await make(), { code: 0, stdout: /^(?:.* is up to date\n){2}$/ })
  const log = await plain('git', '-C', repository, 'log', '--format=%s', 'release')
  t.match(log.stdout, /^Package tapmesh \d+\.\d+\.\d+(?:-dev)? for npm\n$/)
})

lab.test('npm installs it locally and globally, and the library and the main job run', async t => {
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }\n')
  const { version } = JSON.parse(
    readFileSync(join(ROOT, 'node_modules/@types/node/package.json'), 'utf8')) as { version: string }
  const quietly = ['--no-audit', '--no-fund']
  const installed = await Promise.all([
    plain('npm', 'install', '--prefix', project, ...quietly, address, `@types/node@${version}`),
    plain('npm', 'install', '--global', '--prefix', folder, ...quietly, address),
  ])
  for (const { code, stderr } of installed) t.equal(code, 0, stderr)
  t.equal((await plain(inProject, '--version')).stdout, `${versionLine()}\n`)
  await checkLibraryExample(t, lab, project)
  const [first, second] = await Promise.all([
    startInstalled(lab, 'node1', inProject),
    startInstalled(lab, 'node2', join(folder, 'bin', 'tapmesh')),
  ])
  await mainJob(t, first!, second!, '192.168.56.11')
})

lab.test('the example in docs/reference/api.md passes a strict type check, and runs', async t => {
  const [, example = ''] = /```ts\n(import .* from 'tapmesh\/client'\n[^]*?)```/.exec(
    readFileSync(join(ROOT, 'docs', 'reference', 'api.md'), 'utf8')) ?? []
  writeFileSync(join(project, 'example.ts'), example)
  writeFileSync(join(project, 'wrong.ts'), `import { makeClient } from 'tapmesh/client'
    export const vni: string = (await makeClient().network('mynet')).vni\n`)
  const compile = (file: string) => plain('env', '-C', project, process.execPath,
    join(ROOT, 'node_modules/typescript/bin/tsc'), '--noEmit', '--strict', '--pretty', 'false',
    '--target', 'es2023', '--module', 'nodenext', '--types', 'node', file)
  t.match(await compile('example.ts'), { code: 0, stdout: '' })
  t.match(await compile('wrong.ts'), { stdout: /^wrong\.ts\(2,\d+\): error TS2322: .*\n$/ })
  t.match(readFileSync(join(project, 'node_modules/tapmesh/dist/daemon/runtime/tasks/views.d.ts'), 'utf8'),
    /interface TaskView \{[^}]*\/\*\* Network namespace name, as listed by `ip netns`.* \*\/\n +netns: string;/,
    'an editor shows what a field is')
  const run = () => lab.out('node1', 'env', '-u', 'NODE_OPTIONS', process.execPath,
    join(project, 'example.ts'))
  t.equal(await run(), 'node1 Ready\nnode2 Ready\nmade api\n')
  t.match(await run(), /network with name "api" already exists\n$/)
})

lab.test('a branch that was not built reports what to install', async t => {
  const other = join(folder, 'source')
  mkdirSync(join(other, 'bin'), { recursive: true })
  await plain('cp', join(ROOT, 'bin', 'tapmesh'), join(other, 'bin'))
  t.match(await plain(join(other, 'bin', 'tapmesh'), '--version'),
    { code: 1, stderr: /^tapmesh: .*: npm install --global git\+URL#release\n$/ })
})
