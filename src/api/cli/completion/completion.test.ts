// What the Tab key gives: from the tree of commands, from a daemon, and in a real bash.
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import test from 'ava'
import { lengthenTimeouts } from '../../../base/patient-timeouts.test-kit.ts'
import { DEADLINE_MS, until } from '../../../base/until.test-kit.ts'
import { lab } from '../cli.test-kit.ts'
import { makeProgramFor, makeWholeProgram } from '../program.ts'
import { completionsOf, takesName } from './complete.ts'
import { COMPLETION_SCRIPTS } from './completion.ts'

const BIN = fileURLToPath(new URL('../../../../bin', import.meta.url))
// Completion gives the daemon one second, here and in the processes that bash starts.
lengthenTimeouts(1000)
const PATIENT = new URL('../../../base/patient-timeouts.test-kit.ts', import.meta.url).href
const NODE_OPTIONS = `--import=data:text/javascript,${
  encodeURIComponent(`import { lengthenTimeouts } from '${PATIENT}'; lengthenTimeouts(1000)`)}`

const program = await makeWholeProgram()
const valuesAt = async (...words: string[]): Promise<string[]> =>
  (await completionsOf(await makeProgramFor(words.slice(0, -1)), words)).map(({ value }) => value)

const rows: [words: string[], values: string[]][] = [
  [['netw'], ['network']],
  [['network', 'c'], ['create', 'connect']],
  [['network', 'ls', '--no'], ['--no-trunc']],
  [['network', 'ls', '--format', ''], ['table', 'json']],
  [['network', 'ls', '--format', 'json', '--q'], ['--quiet']],
  [['network', 'create', '--att'], ['--attachable', '--attachable=false']],
  [['network', 'create', '-d', 'o'], ['overlay']],
  [['network', 'create', ''], []],
  [['init', '--e'], ['--encrypt-ingress']],
  [['init', '--s'], ['--socket']],
  [['init', '--seal-ingress', '--c'], ['--cluster']],
  [['join-token', ''], ['worker', 'manager']],
  [['completion', ''], ['bash', 'zsh', 'fish']],
  [['node', 'update', '--availability', 'd'], ['drain']],
  [['capture', '--hop', 'd'], ['dropped']],
  [['capture', '--node', 'a'], ['all']],
  [['run', '--', 'sleep', '--'], []],
  [['run', 'sleep', '--r'], []],
  [['__comp'], []],
  [['none', 'such'], []],
]
for (const [words, values] of rows) {
  test(`Tab after "${words.join(' ')}"`, async t => t.deepEqual(await valuesAt(...words), values))
}

test('all commands have a word of explanation', async t => {
  const found = await completionsOf(program, [''])
  t.true(found.length > 20)
  for (const { value, says } of found) t.not(says, '', value)
})

test('names come from the daemon', async t => {
  const { client, socketPath } = await lab(t)
  const at = (...words: string[]) => valuesAt('--socket', socketPath, ...words)
  t.deepEqual(await at('network', 'rm', ''), ['mynet'])
  t.deepEqual(await at('run', '--network', 'my'), ['mynet'])
  t.deepEqual(await at('network', 'connect', 'mynet', 'w'), ['web'])
  t.deepEqual(await at('stop', ''), ['web'])
  t.deepEqual(await at('exec', 'w'), ['web'])
  t.deepEqual(await at('exec', 'web', 'w'), [])
  await client.initCluster({})
  t.deepEqual(await at('node', 'rm', 'node1', 'node'), ['node1'])
  t.deepEqual(await at('cluster', 'tables', 'lea'), ['lease'])
  await client.createNetwork({ name: 'shared' })
  await client.createService({ name: 'db', command: ['app'], networks: [{ network: 'shared' }],
    labels: { 'com.docker.stack.namespace': 'shop' } })
  await until(async () => (await at('service', 'logs', 'd')).length === 2, 'the task')
  for (const words of [['trace', '--to'], ['trace', '--from'], ['trace'], ['trace', 'web'], ['ping']]) {
    t.deepEqual((await at(...words, '')).sort(), ['db', 'db.1', 'node1', 'web'], words.join(' '))
  }
  for (const words of [['exec'], ['ping', '--from'], ['dns', 'why', '--task']]) t.deepEqual(await at(...words, 'd'), ['db.1'])
  t.deepEqual(await at('stack', 'rm', ''), ['shop'])
  t.deepEqual(await at('lb', 'flows', '--service', ''), ['db'])
})

test('files are offered only where no name belongs', t => {
  t.true(takesName(program, ['trace', '--from', 'x']))
  t.true(takesName(program, ['logs', 'x']))
  t.false(takesName(program, ['stack', 'deploy', '-c', 'x']))
  t.false(takesName(program, ['exec', 'web', 'cat', 'x']))
})

test('without a daemon there are no names, and no error', async t => {
  t.deepEqual(await valuesAt('--socket', '/tmp/no-such.sock', 'network', 'rm', ''), [])
})

/** What a bash that has read our script would put at the cursor. */
async function bash(words: string[]): Promise<string> {
  const script = `${COMPLETION_SCRIPTS['bash']}
    COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
    _tapmesh && printf '%s\\n' "\${COMPREPLY[@]}"`
  // bash takes a socket for a login from elsewhere, and reads its files if no shell is above.
  const child = spawn('bash', ['--norc', '-uc', script, 'bash', ...words], {
    env: { ...process.env, NODE_OPTIONS, PATH: `${BIN}:${process.env['PATH']}` }, timeout: DEADLINE_MS,
  })
  let text = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', part => (text += part))
  }
  await new Promise(resolve => child.once('close', resolve))
  return text
}

test('in a real bash', async t => {
  const { socketPath } = await lab(t)
  t.is(await bash(['tapmesh', 'network', 'pr']), 'prune\n')
  t.is(await bash(['tapmesh', '--socket', socketPath, 'ping', 'x']), '\n')
  t.is(await bash(['tapmesh', '--socket', socketPath, 'network', 'inspect', '']), 'mynet\n')
})
