// The capabilities of tasks under the packaged unit.
import { readFileSync } from 'node:fs'
import test from 'ava'
import { LINUX_CAPABILITIES } from '../../../base/linux-capabilities.ts'
import { containerCapabilities } from './capabilities.ts'

const UNIT = readFileSync(new URL('../../../../packaging/systemd/tapmesh.service', import.meta.url), 'utf8')

const namesIn = (lines: RegExp): string[] => UNIT.match(lines)!.join(' ').match(/\bCAP_\w+/g)!

test('the unit lets the daemon grant every capability', t => {
  t.deepEqual(namesIn(/^CapabilityBoundingSet=.*/gm).toSorted(), LINUX_CAPABILITIES.toSorted())
})

test('the unit gives host programs the bounding set of 0.3.0', t => {
  const bits = namesIn(/TAPMESH_HOST_PROGRAM_CAPABILITIES=[^"]*/g).map(name => 2 ** LINUX_CAPABILITIES.indexOf(name))
  t.is(bits.reduce((sum, bit) => sum + bit), 0x80_a1ac_35ff)
})

test('a container gets MKNOD only by its name', t => {
  const requests = [[], ['ALL'], ['CAP_MKNOD']]
  t.deepEqual(requests.map(capAdd => containerCapabilities({ capAdd }).includes('CAP_MKNOD')), [false, false, true])
})
