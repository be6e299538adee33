import { permits, type Purpose, type ReplicaState } from './state.ts'

/** The `replica` of a ClusterLink. Its state can be set. */
export function replicaIn(state: ReplicaState = 'current') {
  const replica = { state, may: (purpose: Purpose): boolean => permits(replica.state, purpose, false) }
  return replica
}
