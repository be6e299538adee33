import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { CompiledFilters, FILTERS_MAX } from './compiled-filters.ts'

/** Loads the number of the call, allows call 0, and jumps to a refusal for any other. */
const PROGRAM = Buffer.from(['2000000000000000', '1500010000000000', '0500000001000000', '060000000000ff7f',
  '0600000026000500'].join(''), 'hex')
const configOf = (call: string) => ({ linux: { seccomp: { syscalls: [{ names: [call] }] } } })

function setUp(t: ExecutionContext) {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-filters-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const crun = join(directory, 'crun')
  writeFileSync(crun, '')
  const filters = new CompiledFilters()
  /** @param compiled what crun leaves; null: nothing @returns config.json */
  const start = (call: string, compiled: Buffer | null = PROGRAM): object => {
    const { config, keep } = filters.apply(configOf(call), crun)
    if (compiled !== null) writeFileSync(join(directory, 'seccomp.bpf'), compiled)
    keep?.(directory)
    return config
  }
  return { crun, filters, start }
}

test('a later container gets the compiled filter, and still has its rules', t => {
  const { start } = setUp(t)
  t.deepEqual(start('read'), configOf('read'))
  t.deepEqual(start('read'),
    { ...configOf('read'), annotations: { 'run.oci.seccomp_bpf_data': PROGRAM.toString('base64') } })
})

test('a container with other rules, or with none, does not get it', t => {
  const { crun, filters, start } = setUp(t)
  start('read')
  t.deepEqual(start('mount'), configOf('mount'))
  t.deepEqual(filters.apply({ linux: {} }, crun), { config: { linux: {} } })
})

test('an upgraded crun compiles the filter again', t => {
  const { crun, start } = setUp(t)
  start('read')
  writeFileSync(`${crun}.new`, '')
  renameSync(`${crun}.new`, crun)
  t.deepEqual(start('read'), configOf('read'))
})

test('a missing or truncated result is not kept', t => {
  const { start } = setUp(t)
  start('read', null)
  for (let length = 0; length <= PROGRAM.length; length++) {
    t.deepEqual(start('read', PROGRAM.subarray(0, length)), configOf('read'), `before ${length} bytes`)
  }
  t.true('annotations' in start('read'))
})

test('only the newest filters are kept', t => {
  const { start } = setUp(t)
  for (let n = 0; n <= FILTERS_MAX; n++) start(`call${n}`)
  t.true('annotations' in start('call1'))
  t.false('annotations' in start('call0'))
})
