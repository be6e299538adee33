// A network's place in the forwarding tables.

/** What the other rows of a network depend on. */
export type PlacedNetwork = Readonly<{
  /** The number of its row. */
  index: number
  vni: number
  /** It belongs to the cluster that this node is in. */
  strict: boolean
  isIngress: boolean
  isSealed: boolean
}>
