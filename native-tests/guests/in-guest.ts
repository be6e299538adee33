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
  const skip = lacking({})
  const tree = process.env['PACKAGED_TREE']
  const variables = [...settings, ...tree === undefined ? [] : [`PACKAGED_TREE=${tree}`]]
  const command = ['env', ...variables, 'node', 'native-tests/harness/run-files.ts', `native-tests/${name}.test.ts`]
  void t.spawn('env', ['-u', 'NODE_OPTIONS', join(ROOT, 'scripts', 'guest'), 'run', target, '--', ...command],
    { skip, buffered: false, timeout: 0 }, name)
}
