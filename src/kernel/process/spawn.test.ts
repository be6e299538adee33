// Programs as they are started for tasks: what they get, and how their end is noticed.
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { stopTime, untilReal } from '../../base/virtual-time.test-kit.ts'
import { processStart } from './processes.ts'
import { type Ran, runProgram, spawnProgram } from './spawn.ts'

/** A child keeps nobody alive who waits for it, so its end is waited for with a deadline. */
async function over(ended: Promise<void>): Promise<void> {
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(() => late.reject(new Error('the program does not end')), 60_000)
  await Promise.race([ended, late.promise]).finally(() => clearTimeout(timer))
}

/** Run a script in a folder of its own to its end. @returns what it wrote */
async function outputOf(script: string, env: Record<string, string> = {}): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-spawn-'))
  const output = openSync(join(folder, 'output'), 'a')
  try {
    const { ended } = spawnProgram({
      argv: ['/bin/sh', '-c', script], env: { PATH: '/usr/bin:/bin', ...env }, cwd: folder, output,
    })
    await over(ended)
    return readFileSync(join(folder, 'output'), 'utf8').trim()
  } finally {
    closeSync(output)
    rmSync(folder, { recursive: true })
  }
}

test('stdout and stderr are one file, and nothing comes in', async t => {
  t.is(await outputOf('echo out; echo err >&2; cat; echo end'), 'out\nerr\nend')
})

test('environment and folder are those that were asked for', async t => {
  const words = await outputOf('echo "$A"; tr "\\0" "\\n" </proc/$$/environ; pwd', { A: 'b c' })
  t.regex(words, /^b c\nPATH=\/usr\/bin:\/bin\nA=b c\n\/.*tapmesh-spawn-/)
})

test('it leads a session, and has no descriptor of ours but the one of its life', async t => {
  const ours = openSync('/proc/self/comm', 'r')
  const script = 'test "$(ps -o sid= -p $$)" -eq $$ && echo leads; readlink /proc/$$/fd/*'
  const lines = (await outputOf(script)).split('\n')
  closeSync(ours)
  t.is(lines[0], 'leads')
  t.true(lines[1]!.endsWith('/dev/null'))
  t.regex(lines.find(line => line.startsWith('pipe:')) ?? '', /^pipe:/)
  t.deepEqual(lines.filter(line => line.endsWith('/comm')), [])
})

test('signals are as usual: what Node ignores ends it', async t => {
  // The shell blocks all signals for a moment when it waits for a child, so it must not have one.
  t.regex(await outputOf('exec grep -E "^Sig(Blk|Ign)" /proc/self/status'), /^SigBlk:\t0{16}\nSigIgn:\t0{16}$/)
})

test('its end is noticed when it is over, not when its children are, and it leaves no zombie',
  async t => {
    const folder = tmpdir()
    const output = openSync('/dev/null', 'w')
    const { pid, ended } = spawnProgram({
      argv: ['/bin/sh', '-c', 'sleep 600 3>&- & echo $! >"$FILE"; exit 3'], cwd: folder, output,
      env: { PATH: '/usr/bin:/bin', FILE: join(folder, `tapmesh-child-${process.pid}`) },
    })
    closeSync(output)
    await over(ended)
    t.throws(() => process.kill(pid, 0), { code: 'ESRCH' })
    const file = join(folder, `tapmesh-child-${process.pid}`)
    const child = Number(readFileSync(file, 'utf8'))
    t.not(processStart(child), null)
    process.kill(child)
    rmSync(file)
  })

test('what cannot be started is said', t => {
  const spec = { env: {}, cwd: '/', output: 1 }
  t.throws(() => spawnProgram({ ...spec, argv: ['/no/such'] }),
    { message: /posix_spawn.*\/no\/such.*ENOENT/ })
  t.throws(() => spawnProgram({ ...spec, argv: ['/bin/true'], cwd: '/no/such' }),
    { message: /ENOENT/ })
})

const PLACE = { env: { PATH: '/usr/bin:/bin' }, cwd: '/' }
const kill = (pid: number) => process.kill(-pid, 'SIGKILL')

const runs: [name: string, script: string, exitCode: number, output: RegExp][] = [
  ['its exit code and what it wrote', 'echo out; echo err >&2; exit 7', 7, /^out\nerr\n$/],
  ['the signal that ended it', 'kill -9 $$', 137, /^$/],
  ['megabytes, of which the beginning is kept', 'head -c 5000000 /dev/zero | tr "\\0" x; exit 3', 3, /^x{10}$/],
]
for (const [name, script, exitCode, output] of runs) {
  test(`run to its end: ${name}`, async t => {
    const ran = await runProgram({ ...PLACE, argv: ['/bin/sh', '-c', script] }, 60_000, 10, kill)
    t.is(ran.exitCode, exitCode)
    t.regex(ran.output, output)
  })
}

test.serial('run to its end: one that hangs, with those that it has started', async t => {
  const clock = stopTime(t)
  let hasWritten = false
  const running = runProgram({ ...PLACE, argv: ['/bin/sh', '-c', 'echo on; sleep 600 & sleep 600'] }, 500, 10, kill,
    { wrote: () => void (hasWritten = true) })
  await untilReal(() => hasWritten)
  let ran: Ran | undefined
  void running.then(result => (ran = result))
  await untilReal(() => {
    clock.advance(500)
    return ran !== undefined
  })
  t.deepEqual(ran, { exitCode: null, output: 'on\n' })
})
