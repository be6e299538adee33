// The options of `tapmesh daemon` that start no daemon.
import test from 'ava'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lockState } from '../../../daemon/state-lock.ts'
import { cli } from '../cli.test-kit.ts'

test('--check exits with 0 for a valid file, and otherwise with 1 and the error', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-check-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'tapmesh.yaml')
  const check = (...more: string[]) => cli(['daemon', '--check', '--config', path, ...more])
  t.regex((await check()).stderr, /^tapmesh: config file \S+ not found/)

  writeFileSync(path, `paths: {run: ${directory}/run, state: ${directory}/state}\n`)
  t.deepEqual(await check(), { code: 0, stdout: `${path} is valid\n`, stderr: '' })
  t.deepEqual(readdirSync(directory), ['tapmesh.yaml'])
  t.is((await check('--reset-host')).code, 2)

  writeFileSync(path, 'log: {levle: debug}\n')
  t.deepEqual(await check(), { code: 1, stdout: '', stderr: `tapmesh: ${path}: log: Unrecognized key: "levle"\n` })
})

test('--export-state and --reset-host refuse a daemon that has no socket yet', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-check-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'tapmesh.yaml')
  writeFileSync(path, `paths: {run: ${directory}/run, state: ${directory}}\n`)
  const lock = lockState(directory)
  t.teardown(() => lock.stop())
  for (const option of ['--export-state', '--reset-host']) {
    t.regex((await cli(['daemon', option, '--config', path])).stderr, /is in use by another daemon/)
  }
})
