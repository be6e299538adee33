// Checks that the recorded operations on each object have one order that respects real time and explains every result.
// It is the search of Wing and Gong, with Lowe's memoization.
//
// An object is a set of labels, or does not exist. An operation is
//   { object, kind: 'create' | 'add' | 'remove' | 'read', label, startMs, endMs, outcome, labels }
// with one of these outcomes:
//   'ok'         `labels` is what the object had afterwards (not for 'remove')
//   'refused'    it exists (for 'create'), or does not exist
//   'unchanged'  it failed, and must never take effect
//   'unknown'    it may take effect at any time after `startMs`, or never
// Each 'create' and 'add' has its own label. A 'read' must be a linearizable one, such as after the cluster has settled.

const IMPOSSIBLE = Symbol('impossible')

const textOf = labels => labels === null ? null : [...labels].sort().join(' ')

function apply(state, { kind, label, labels, outcome }) {
  const isRefused = (kind === 'create') === (state !== null)
  if (isRefused) return outcome === 'refused' ? state : IMPOSSIBLE
  if (outcome === 'refused') return IMPOSSIBLE
  if (kind === 'remove') return null
  const next = kind === 'read' ? state : textOf([...state?.split(' ') ?? [], label])
  return outcome === 'unknown' || next === textOf(labels) ? next : IMPOSSIBLE
}

function isLinearizable(all) {
  const certain = all.filter(({ outcome }) => outcome === 'ok' || outcome === 'refused')
  const seen = new Set(certain.flatMap(({ labels }) => labels ?? []))
  // An unknown 'add' whose label no client saw changes no result, whether or not it took effect.
  const unknown = all.filter(({ kind, label, outcome }) => outcome === 'unknown' && (kind !== 'add' || seen.has(label)))
  const operations = [...certain, ...unknown].sort((a, b) => a.startMs - b.startMs)
  // Unknown operations whose effect cannot be distinguished are used in the order in which they started.
  const classOf = ({ kind, label, outcome }) =>
    outcome === 'unknown' && !(kind !== 'remove' && seen.has(label)) ? kind : null
  const visited = new Set()
  const stack = [{ left: operations.map((_, n) => n), state: null }]
  while (stack.length > 0) {
    const { left, state } = stack.pop()
    const firstEndMs = Math.min(...left.map(n => operations[n].outcome === 'unknown' ? Infinity : operations[n].endMs))
    if (firstEndMs === Infinity) return true
    const [classes, likely] = [new Set(), []]
    for (const n of left.filter(one => operations[one].startMs <= firstEndMs)) {
      const same = classOf(operations[n])
      if (same !== null && classes.has(same)) continue
      classes.add(same)
      const next = { left: left.filter(one => one !== n), state: apply(state, operations[n]) }
      const key = next.state === IMPOSSIBLE ? null : `${next.left.join()}/${next.state}`
      if (key === null || visited.has(key)) continue
      visited.add(key)
      if (operations[n].outcome === 'unknown') stack.push(next)
      else likely.push(next)
    }
    stack.push(...likely.reverse())
  }
  return false
}

/** Describes the history of each object that is not linearizable. */
export function violationsOf(history) {
  return [...Map.groupBy(history, ({ object }) => object)].filter(([, operations]) => !isLinearizable(operations))
    .map(([object, operations]) =>
      `the history of ${object} is not linearizable:\n`
      + operations.map(({ endMs, kind, label = '', labels, node = '', outcome, startMs }) =>
        `  ${startMs.toFixed(0)}-${endMs?.toFixed(0) ?? ''} ${node} ${kind} ${label}: ${outcome} ${
          labels?.join(' ') ?? ''
        }`
      ).join('\n')
    )
}
