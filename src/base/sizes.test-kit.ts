// The size of a simulation, a fuzzer or a load test: a quick run in the gate and in CI, and the full one for a release.

/**
 * Native and `.ci` files have their full size with `scripts/test --full` or `--release`. A unit test of the gate needs
 * a long file that imports full-size.test-kit.ts, and then that test.
 */
export const sized = <T>(quick: T, full: T): T => process.env['TAPMESH_SIZE'] === 'full' ? full : quick
