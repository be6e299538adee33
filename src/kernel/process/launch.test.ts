import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { HELPER_PATH, launchOf, type LaunchSpec } from './launch.ts'

const UID = 54_321

function run(spec: Partial<LaunchSpec>) {
  const defaults = { command: ['/bin/true'], env: {}, workdir: '/', uid: UID, dropPrivileges: [] }
  const { argv, env } = launchOf({ ...defaults, ...spec })
  return { argv, ...spawnSync(argv[0]!, argv.slice(1), { env, cwd: '/usr', encoding: 'utf8' }) }
}

function makeDirectory(t: ExecutionContext): string {
  const directory = realpathSync(mkdtempSync('/tmp/tapmesh-launch-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  return directory
}

test('the command gets exactly its environment and PWD, and no command line shows a value', t => {
  const env = {
    '-u': 'hunter2',
    'a.b c': ' ${PWD} $(id) \\c \\_ "#\' $& \n\x01\x81ü😀 ',
    'EMPTY': '',
    'IFS': 'x',
    'TM_ENV_0': '${TM_ENV_1}',
    // With its name and the NUL, the longest that the kernel accepts.
    'L': `x${'😀'.repeat(32_767)}`,
  }
  const { argv, stdout } = run({ command: ['/bin/cat', '/proc/self/environ'], env })
  t.deepEqual(stdout.split('\0'), ['PWD=/', ...Object.entries(env).map(entry => entry.join('=')), ''])
  t.notRegex(argv.join(' '), /hunter2/)
})

test('programs that run before privileges are dropped get none of its variables', t => {
  const { stdout } = run({
    env: { PATH: '/home/app/bin', LD_LIBRARY_PATH: '/home/app/lib' },
    dropPrivileges: ['/bin/sh', '-c', 'echo "$PATH ${LD_LIBRARY_PATH-unset}"', 'sh'],
  })
  t.is(stdout, `${HELPER_PATH} unset\n`)
})

test("the command is found in its own PATH and working directory, and exit codes are a shell's", t => {
  const workdir = makeDirectory(t)
  for (const name of ['plain', 'a=b', '-i']) writeFileSync(join(workdir, name), 'exit 7\n', { mode: 0o755 })
  writeFileSync(join(workdir, 'text'), '')
  const codes = { './plain': 7, 'plain': 7, 'a=b': 7, '-i': 7, './text': 126, 'true': 127, 'c=d': 127 }
  for (const [program, code] of Object.entries(codes)) {
    t.is(run({ command: [program], env: { PATH: workdir }, workdir }).status, code, program)
  }
  t.like(run({ workdir: '/no/such' }), { status: 125, stdout: '' })
  t.regex(run({ workdir: '/no/such' }).stderr, /^tapmesh: cannot enter the working directory \/no\/such; [^\n]+\n$/)
})

test('root enters the working directory only as far as the user cannot redirect it', t => {
  const directory = makeDirectory(t)
  mkdirSync(join(directory, 'a *'))
  symlinkSync('a *', join(directory, 'link'))
  const enteredByRoot = (workdir: string): string =>
    run({ workdir, dropPrivileges: ['/bin/sh', '-c', 'printf %s "$PWD"'] }).stdout
  t.is(enteredByRoot('/usr/bin/'), '/usr/bin')
  t.is(enteredByRoot('/proc/self/fd'), '/proc', 'a link')
  t.not(enteredByRoot(`${directory}/a *`), `${directory}/a *`, 'every user can write to /tmp')
  for (const uid of [0, UID]) {
    t.is(run({ command: ['/usr/bin/printenv', 'PWD'], workdir: `${directory}/link`, uid }).stdout, `${directory}/a *\n`)
  }
})
