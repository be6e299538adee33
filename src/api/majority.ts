// Whether a node's status shows that the cluster cannot accept changes.
type Electorate = Readonly<{ voters?: readonly string[] | undefined; votersDown?: readonly string[] | undefined }>

export function hasLostMajority({ voters, votersDown = [] }: Electorate): boolean {
  return voters !== undefined && votersDown.length * 2 >= voters.length
}
