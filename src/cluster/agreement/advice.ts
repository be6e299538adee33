// Two parties cannot distinguish a failure from a partition. `join`, `node promote` and `doctor` therefore recommend
// three.

/** With fewer managers, no majority survives a failure, and they write directly. */
export const VOTERS_MIN = 3

export const TWO_MANAGERS = 'with two managers, each accepts changes when it cannot reach the other, and one of two '
  + 'conflicting changes is lost; three managers are recommended'

export const TWO_NODES =
  'with two nodes, each runs all tasks when it cannot reach the other; three nodes, all managers, '
  + 'are recommended'
