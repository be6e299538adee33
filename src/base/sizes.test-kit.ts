// The size of a simulation, a fuzzer or a load test: quick in the gate and in CI, full for a release, and larger still
// in the soak set.

const isSize = (size: 'full' | 'soak'): boolean => process.env['TAPMESH_SIZE'] === size

/**
 * Native and `.ci` files have their full size with `scripts/test --full`, `--release` or `--soak`. A unit test of the
 * gate needs a long file that imports full-size.test-kit.ts, and then that test.
 */
export const sized = <T>(quick: T, full: T): T => isSize('full') || isSize('soak') ? full : quick

/**
 * Only for further seeds, minutes and repetitions: no release waits for the soak size, so it must have no assertion or
 * case of its own. A test file that calls this is in the soak set.
 */
export const soakSized = <T>(usual: T, soak: T): T => isSize('soak') ? soak : usual
