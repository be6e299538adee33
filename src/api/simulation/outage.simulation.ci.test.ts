// The rule of outage-checker.test-kit.ts can fail: it notices a doctor check that is disabled, and one that always reports.
import test, { type ExecutionContext } from 'ava'
import type { Check } from '../../daemon/diagnostics/doctor/check.ts'
import { importCopy } from '../../daemon/fake-kernel/loader.test-kit.ts'
import { runHistory } from './history.test-kit.ts'
import { VOLUME_HISTORIES } from './kinds.test-kit.ts'

const { CHECKS } = await importCopy<typeof import('../../daemon/diagnostics/doctor/checks.ts')>(
  'daemon/diagnostics/doctor/checks.ts',
)

const OUTAGES = [
  'node2: !join worker',
  'node3: !join worker',
  'node1: service create -d --name edge --mode global --publish 8080:80 -- sleep 600',
  'node1: !watch',
  'node2: !break-nft 0',
  'node3: !power-off',
  'node1: service update -d --publish-add 8081:80 edge',
  'node1: service create -d --name unplaced --constraint node.labels.zone==none -- sleep 600',
  'node1: !watch',
]

function replaceChecks(t: ExecutionContext, names: readonly string[], run: Check['run']): void {
  for (const name of names) {
    const check = CHECKS.find(one => one.name === name)!
    const original = { ...check }
    Object.assign(check, { run })
    t.teardown(() => void Object.assign(check, original))
  }
}

/** Each without what `doctor` has reported. */
async function violationsIn(steps: readonly string[]): Promise<string[]> {
  const { transcript, violation } = await runHistory(VOLUME_HISTORIES, 1, () => steps, /^(?:outage not|false alarm)/)
  const noted = transcript.flatMap(line => /VIOLATION ([^,]+)/.exec(line)?.[1] ?? [])
  return violation === null ? noted.sort() : [violation]
}

const CASES: readonly (readonly [disabled: readonly string[], unnamed: readonly string[]])[] = [
  [[], []],
  [['services'], ['unplaced lacks tasks']],
  [['ports', 'rules'], ['node2 does not serve port 8081']],
  [['nodes'], ['edge has no task on node3', 'node3 does not serve port 8080', 'node3 does not serve port 8081']],
]

for (const [disabled, unnamed] of CASES) {
  const title = disabled.length === 0 ? 'with all its checks, doctor names every outage'
    : `the checker notices what doctor misses without ${disabled.join(' and ')}`
  test.serial(title, async t => {
    replaceChecks(t, disabled, async () => [])
    t.deepEqual(await violationsIn(OUTAGES), unnamed.map(text => `outage not diagnosed: ${text}`))
  })
}

test.serial('the checker notices a finding on a healthy cluster', async t => {
  replaceChecks(t, ['config'],
    async () => [{ check: 'config', node: 'node1', severity: 'warning', text: '', mend: '' }])
  t.deepEqual(await violationsIn(['node1: !watch']), ['false alarm: the cluster is healthy'])
})
