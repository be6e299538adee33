// Runs another native test in a guest, as `scripts/test --kernel` does, so that the release set can contain such a run.
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'
import type { Target } from './guest.ts'

/**
 * @param name a path below native-tests/, without ".test.ts"
 * @param settings environment variables of the test, as NAME=VALUE
 */
export function runInGuest(target: Target, name: string, ...settings: string[]): void {
  run(target, name, `${name}.test.ts`, settings, [])
}

/** On Linux 6.1. @param file a path below native-tests/; it finds the modules in ABSENT_MODULES */
export function runWithoutModules(modules: readonly string[], file: string): void {
  run('6.1', `without ${modules.join(', ')}`, file, [], ['native-tests/guests/without-modules', modules.join(' ')])
}

function run(target: Target, name: string, file: string, settings: readonly string[], prefix: readonly string[]): void {
  const skip = lacking({})
  const tree = process.env['PACKAGED_TREE']
  const variables = [...settings, ...tree === undefined ? [] : [`PACKAGED_TREE=${tree}`]]
  const command = [...prefix, 'env', ...variables, 'node', 'native-tests/harness/run-files.ts', `native-tests/${file}`]
  void t.spawn('env', ['-u', 'NODE_OPTIONS', join(ROOT, 'scripts', 'guest'), 'run', target, '--', ...command],
    { skip, buffered: false, timeout: 0 }, name)
}
