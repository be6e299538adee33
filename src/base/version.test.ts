// The order of versions.
import test from 'ava'
import { compareVersions } from './version.ts'

test('versions are ordered as in Semantic Versioning', t => {
  const ordered = `0.1.0 0.2.0-dev 0.2.0 0.2.1-dev 0.9.0 0.10.0 1.0.0-alpha 1.0.0-alpha.1 1.0.0-alpha.beta 1.0.0-beta
    1.0.0-beta.2 1.0.0-beta.11 1.0.0-rc.1 1.0.0`.split(/\s+/)
  for (const [i, a] of ordered.entries()) {
    for (const [j, b] of ordered.entries()) t.is(Math.sign(compareVersions(a, b)), Math.sign(i - j), `${a}, ${b}`)
  }
})

test('build metadata is ignored, and a Debian pre-release precedes its release', t => {
  t.is(compareVersions('1.0.0+a', '1.0.0+b'), 0)
  t.true(compareVersions('1.0.0~rc1', '1.0.0') < 0)
})

test('text that is no version has a consistent order', t => {
  for (const text of ['', '-', 'unknown', '1..2']) {
    t.is(compareVersions(text, text), 0)
    t.is(Math.sign(compareVersions(text, '0.1.0')), -Math.sign(compareVersions('0.1.0', text)))
  }
})
