// The command `tapmesh ui`: what it refuses, and what it prints.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { lab, start, stubLab } from '../cli.test-kit.ts'

const refusals: [name: string, words: string[], why: RegExp][] = [
  ['no port', ['--listen', '127.0.0.1'],
    /invalid --listen "127.0.0.1": must be an address and port, such as 127.0.0.1:4780/],
  ['a port that is none', ['--listen', ':70000'], /must be an address and port/],
  ['a token that could be guessed', ['--token-file', 'short'],
    /must be at least 16 printable ASCII characters.*openssl rand -hex 24/],
]
test('invalid options are named', async t => {
  const { folder, run } = await stubLab(t, {})
  writeFileSync(join(folder, 'short'), 'secret\n')
  await Promise.all(refusals.map(async ([name, words, why]) => {
    const { code, stderr } = await run('ui', ...words.map(word => word === 'short' ? join(folder, word) : word))
    t.is(code, 2, name)
    t.regex(stderr, why, name)
    t.notRegex(stderr, /secret\n/)
  }))
})

test('without a daemon it reports that and exits', async t => {
  const { folder } = await stubLab(t, {})
  const { ended } = start(t, ['--socket', join(folder, 'none'), 'ui'])
  t.like(await ended, { code: 1 })
})

test('it prints one URL with the generated token, and exits on Ctrl-C', async t => {
  const { socketPath } = await lab(t)
  const { child, ended, seen } = start(t, ['--socket', socketPath, 'ui', '--listen', '127.0.0.1:0', '--token'])
  await new Promise(resolve => child.stdout.once('data', resolve))
  child.kill('SIGINT')
  t.is((await ended).code, 0)
  t.regex(seen.stdout, /^http:\/\/127\.0\.0\.1:\d+\/#token=[\w-]{32}\n$/)
})
