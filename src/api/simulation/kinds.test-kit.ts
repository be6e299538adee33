// The kinds of history in which clusters run services, each with the rule that `doctor` reports every outage.
import type { ExecutionContext } from 'ava'
import { ABSENCE, AbsenceOperator } from './absence-operator.test-kit.ts'
import { Cluster } from './cluster.test-kit.ts'
import { DISKS } from './disk-cluster.test-kit.ts'
import { diskSteps } from './disk-operator.test-kit.ts'
import { DISK_FAULTS } from './disk.test-kit.ts'
import { checkHistory, type Kind } from './history.test-kit.ts'
import { Operator } from './operator.test-kit.ts'
import { OutageChecker } from './outage-checker.test-kit.ts'
import { type Faults, OutageOperator } from './outage-operator.test-kit.ts'
import { STATE, StateOperator } from './state-operator.test-kit.ts'
import { VolumeChecker } from './volume-checker.test-kit.ts'

type Watched<C extends Cluster> = Kind<C> & Readonly<{ checkSeed(t: ExecutionContext, seed: number): Promise<void> }>

const VOLUME_MOVES = Number(process.env['SIMULATION_MOVES'] ?? 20)
const CRASHES = ['!power-off', '!kill', '!isolate']

function watched<C extends Cluster>({ checkers, Cluster }: Kind<C>,
  steps: (cluster: C, seed: number) => Iterable<string>,
  faults: (cluster: C) => Faults): Watched<C> {
  const kind = { Cluster, checkers: [...checkers, OutageChecker] }
  return {
    ...kind,
    checkSeed: (t, seed) =>
      checkHistory(t, kind, seed,
        cluster => new OutageOperator(cluster, seed, faults(cluster)).around(steps(cluster, seed))),
  }
}

export const VOLUME_HISTORIES = watched(
  { Cluster, checkers: [VolumeChecker] },
  (cluster, seed) => new Operator(cluster, seed).steps(VOLUME_MOVES),
  () => ({ faults: ['!stop', '!power-off'], recover: '!start' }),
)

export const DISK_HISTORIES = watched(
  DISKS,
  (_, seed) => diskSteps(seed),
  () => ({ faults: DISK_FAULTS.map(kind => `!break-disk ${kind}`), recover: '!settle' }),
)

export const STATE_HISTORIES = watched(
  STATE,
  (cluster, seed) => new StateOperator(cluster, seed).steps(),
  () => ({ faults: CRASHES, recover: '!settle' }),
)

export const ABSENCE_HISTORIES = watched(
  ABSENCE,
  (cluster, seed) => new AbsenceOperator(cluster, seed).steps(),
  cluster => ({ faults: CRASHES, proceed: '!progress', recover: '!settle',
    isPossible: step => cluster.isPossible(step) }),
)
