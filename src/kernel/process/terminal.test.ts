// Programs on pseudo-terminals: the controlling terminal, its size, and raw mode.
import { closeSync, openSync, readSync } from 'node:fs'
import test from 'ava'
import { closeDescriptor } from '../descriptor.ts'
import { spawnProgram } from './spawn.ts'
import { makeRaw, openTerminal, setWindow, windowOf, writeWhatFits } from './terminal.ts'

/** Reads until `wanted` has arrived; the program writes at once or never. */
async function seen(master: number, wanted: RegExp): Promise<string> {
  const buffer = Buffer.alloc(4096)
  let text = ''
  for (const endMs = performance.now() + 60_000; !wanted.test(text);) {
    if (performance.now() > endMs) throw new Error(`not seen: ${wanted}, but ${JSON.stringify(text)}`)
    try {
      text += buffer.toString('latin1', 0, readSync(master, buffer))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
      await new Promise(resolve => setTimeout(resolve, 5))
    }
  }
  return text
}

const PLACE = { env: { PATH: '/usr/bin:/bin' }, cwd: '/' }

test('a program controls its terminal, is notified of resizes, and gets keys as signals', async t => {
  const { master, path } = openTerminal({ columns: 101, rows: 33 })
  const script = 'tty; stty size </dev/tty; trap "stty size" WINCH; trap "echo int; exit 7" INT; echo on; '
    + 'while :; do sleep 0.05; done'
  const { ended } = spawnProgram({ ...PLACE, argv: ['/bin/sh', '-c', script], terminal: path })
  t.true((await seen(master, /on\r\n/)).startsWith(`${path}\r\n33 101\r\n`))
  setWindow(master, { columns: 0, rows: 0 })
  await seen(master, /0 0\r\n/)
  t.deepEqual(windowOf(master), { columns: 0, rows: 0 })
  t.is(writeWhatFits(master, Buffer.from('\u0003')), 1)
  await seen(master, /int\r\n/)
  const alive = setInterval(() => {}, 100)
  t.is(await ended, 7)
  clearInterval(alive)
  closeDescriptor(master)
})

test('raw mode passes bytes unchanged, until it is undone', async t => {
  const { master, path } = openTerminal(null)
  const terminal = openSync(path, 'r+')
  const restore = makeRaw(terminal)
  const { ended } = spawnProgram({ ...PLACE, argv: ['/bin/sh', '-c', 'printf "a\\nb"'], output: terminal })
  t.is(await seen(master, /b/), 'a\nb')
  restore()
  spawnProgram({ ...PLACE, argv: ['/bin/sh', '-c', 'printf "a\\nb"'], output: terminal })
  t.is(await seen(master, /b/), 'a\r\nb')
  void ended
  closeSync(terminal)
  closeDescriptor(master)
})

test('a terminal without a reader accepts some input, and never blocks the writer', t => {
  const { master, path } = openTerminal(null)
  const terminal = openSync(path, 'r+')
  makeRaw(terminal)
  let taken = 0
  for (let now = -1; now !== 0; taken += now) now = writeWhatFits(master, Buffer.alloc(65_536))
  t.true(taken > 0)
  closeSync(terminal)
  closeDescriptor(master)
})
