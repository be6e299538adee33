// The doctor reads the configuration file again, as the next start would.
import test, { type ExecutionContext } from 'ava'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadConfig } from '../../../common/config.ts'
import type { DoctorParts } from '../check.ts'
import { config } from './config.ts'

/** A daemon that has started from a valid file. */
function started(t: ExecutionContext) {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-config-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'tapmesh.yaml')
  writeFileSync(path, 'node: {name: node1}\n')
  const parts = { config: loadConfig(path) } as DoctorParts
  return { path, check: () => config.run(parts, new AbortController().signal) }
}

test('a valid file is no problem, even if it has changed', async t => {
  const { check, path } = started(t)
  writeFileSync(path, 'log: {level: debug}\n')
  t.deepEqual(await check(), [])
})

test('a mistyped setting is reported with its file', async t => {
  const { check, path } = started(t)
  writeFileSync(path, 'log: {levle: debug}\n')
  t.deepEqual(await check(), [{
    check: 'config',
    node: 'node1',
    severity: 'warning',
    text: `the next start of the daemon would fail: ${path}: log: Unrecognized key: "levle"`,
    mend: `tapmesh daemon --check --config ${path}   # after correcting the file`,
  }])
})

test('a file that was named and is gone is reported', async t => {
  const { check, path } = started(t)
  rmSync(path)
  t.regex(JSON.stringify(await check()), /would fail: config file \S+ not found/)
})

test('a pipe is not read again', async t => {
  const { check, path } = started(t)
  rmSync(path)
  execFileSync('mkfifo', [path])
  t.deepEqual(await check(), { notTested: 'the configuration is not in a regular file' })
})
