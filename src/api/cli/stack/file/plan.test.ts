// How driver options apply to the networks of a stack.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { planStack } from './plan.ts'
import { readStack } from './read.ts'

function networkWith(t, options: string) {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-stack-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'stack.yml')
  writeFileSync(path, `services: {web: {image: nginx, networks: [back]}}\nnetworks: {back: {driver_opts: {${options}}}}\n`)
  return planStack('shop', readStack([path], {})).networks[0].body
}

const rows = [['encrypted: ""', true], ['encrypted: "true"', true], ['encrypted: ', true],
  ['encrypted: 1', true], ['encrypted: "yes"', true], ['encrypted: no', undefined],
  ['encrypted: "false"', undefined], ['', undefined]]
for (const [options, encrypted] of rows) {
  test(`driver_opts {${options}}`, t => t.is(networkWith(t, options).encrypted, encrypted))
}

test("Docker's MTU option sets the MTU", t => {
  t.like(networkWith(t, 'com.docker.network.driver.mtu: 1300'), { mtu: 1300, lowerMtu: true })
  t.is(networkWith(t, 'com.docker.network.driver.mtu: "0"').mtu, undefined)
  t.throws(() => networkWith(t, 'com.docker.network.driver.mtu: large'), { message: /driver.mtu.*must be a whole number/ })
})

test('a value that is neither true nor false is refused', t => {
  t.throws(() => networkWith(t, 'encrypted: maybe'),
    { message: /networks.back.driver_opts.encrypted.*must be "", "true" or "false"/ })
})
