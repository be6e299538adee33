// Checks three guarantees against the record of a history. It knows when tasks started and ended, and what the faults
// were, but nothing of what the nodes believed.

/** Before a start, a majority must have reached the node within this time. */
const HEARD_MS = 1100
/** And it must have reached them within this time: a node learns from keepalives that it is not heard. */
const REACHED_MS = 3500
/** A change has spread when all nodes have been up and connected for this long. */
const SPREAD_MS = 3000

/** The process of a task. */
export type Run = {
  readonly node: string
  /** "web.1". Each run of a job has its own slots. */
  readonly slot: string
  /** Its service has `--on-node-loss wait`, or would have it if the guarantee were on. */
  readonly isExclusive: boolean
  /** When its node decided to start it. */
  readonly orderedMs: number
  readonly startMs: number
  endMs: number
  /** When its node started to stop it, other than to replace it there. */
  givenUpMs: number
  /** The volumes that did not exist on its node. */
  readonly newVolumes: readonly string[]
}

/** The cluster from one fault or repair to the next. */
export type Phase = Readonly<{
  fromMs: number
  members: readonly string[]
  /** Their daemons run, and are not paused. */
  up: readonly string[]
  /** "FROM>TO" */
  cuts: ReadonlySet<string>
  hasWrongClock: boolean
}>

export type Restore = Readonly<{ node: string; backupMs: number; atMs: number }>

export type History = Readonly<{ runs: readonly Run[]; phases: readonly Phase[]; restores: readonly Restore[] }>

/** Returns a sentence for each violation. */
export function violationsOf(history: History): string[] {
  return history.runs.flatMap(run =>
    [minorityStart, secondProcess, emptyVolume].flatMap(check => {
      const what = check(history, run)
      return what === null ? [] : `${run.node} starts ${run.slot} at ${(run.startMs / 1000).toFixed(3)} s ${what}`
    })
  )
}

/** A minority starts nothing that may be running elsewhere. */
function minorityStart(history: History, run: Run): string | null {
  const { node, orderedMs } = run
  const { members } = phasesIn(history, orderedMs, orderedMs).at(-1)!
  if (members.length <= 2) return null
  const wasOpen = (from: string, to: string, withinMs: number): boolean =>
    phasesIn(history, orderedMs - withinMs, orderedMs)
      .some(({ cuts, up }) => up.includes(from) && up.includes(to) && !cuts.has(`${from}>${to}`))
  const side = members.filter(
    other => other === node || (wasOpen(other, node, HEARD_MS) && wasOpen(node, other, REACHED_MS)),
  )
  if (side.length * 2 > members.length) return null
  // A restored node continues from the time of its backup.
  const times = [orderedMs, ...restoresOf(history, run).map(({ backupMs }) => backupMs)]
  return times.some(atMs => wasOwn(history, run, atMs)) ? null : 'without a majority'
}

/** With `--on-node-loss wait`, a slot has at most one process. */
function secondProcess(history: History, run: Run): string | null {
  const other = history.runs.find(
    one => one !== run && one.slot === run.slot && one.startMs <= run.startMs && one.endMs > run.startMs,
  )
  if (!run.isExclusive || other === undefined) return null
  // The documented limit: a restored node may restart a slot that it had at the time of its backup.
  const isRestored = (one: Run): boolean =>
    restoresOf(history, one).some(
      ({ atMs, backupMs }) => lastOn(history, one, backupMs) !== undefined && !hasSpread(history, atMs, one.orderedMs),
    )
  return other.node !== run.node && [run, other].some(isRestored) ? null : `beside its process on ${other.node}`
}

/** A slot does not start on an empty volume while the cluster knows of a node that has its data. */
function emptyVolume(history: History, run: Run): string | null {
  const { members } = phasesIn(history, run.orderedMs, run.orderedMs).at(-1)!
  const first = history.runs.find(
    ({ newVolumes, node, startMs }) =>
      node !== run.node
      && members.includes(node)
      && newVolumes.some(name => run.newVolumes.includes(name))
      && hasSpread(history, startMs, run.orderedMs),
  )
  return first === undefined ? null : `on an empty volume, although ${first.node} has its data`
}

function wasOwn(history: History, run: Run, atMs: number): boolean {
  return (lastOn(history, run, atMs)?.givenUpMs ?? -Infinity) > atMs
}

/** The last task of the same slot that the same node had started by then. */
function lastOn({ runs }: History, run: Run, atMs: number): Run | undefined {
  return runs.findLast(one => one !== run && one.node === run.node && one.slot === run.slot && one.orderedMs <= atMs)
}

function restoresOf({ restores }: History, { node, orderedMs }: Run): Restore[] {
  return restores.filter(one => one.node === node && one.atMs <= orderedMs)
}

/** Whether there was time in between for every node to learn what any node knew. */
export function hasSpread(history: Pick<History, 'phases'>, fromMs: number, toMs: number): boolean {
  return phasesIn(history, fromMs, toMs).some(
    (phase, n, all) =>
      phase.cuts.size === 0
      && phase.up.length === phase.members.length
      && !phase.hasWrongClock
      && (all[n + 1]?.fromMs ?? toMs) - Math.max(phase.fromMs, fromMs) >= SPREAD_MS,
  )
}

function phasesIn({ phases }: Pick<History, 'phases'>, fromMs: number, toMs: number): Phase[] {
  return phases.filter((phase, n) => phase.fromMs <= toMs && (phases[n + 1]?.fromMs ?? Infinity) >= fromMs)
}
