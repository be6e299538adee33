// DNS queries for tests: valid ones, and a generator of damaged ones.
import fc from '../../base/fast-check.test-kit.ts'

export const HEADER = '12340100000100000000000'
/** "WeB", A, IN */
export const PLAIN = `${HEADER}0035765420000010001`
/** The same with EDNS: 1,232 bytes, DNSSEC. */
export const WITH_EDNS = `${HEADER}10357654200000100010000290${'4d0'}000080000000`

export function damagedQueries(): fc.Arbitrary<Buffer> {
  const valid = [PLAIN, WITH_EDNS].map(hex => Buffer.from(hex, 'hex'))
  const bent = fc.tuple(fc.constantFrom(...valid), fc.array(fc.tuple(fc.nat(60), fc.nat(255)),
    { maxLength: 6 }), fc.nat(60)).map(([octets, changes, cut]) => {
    const copy = Buffer.from(octets)
    for (const [at, value] of changes) if (at < copy.length) copy[at] = value
    return cut > 30 ? copy : copy.subarray(0, cut)
  })
  const noise = fc.uint8Array({ maxLength: 600 }).map(octets => Buffer.from(octets))
  return fc.oneof(bent, noise)
}
