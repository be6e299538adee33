import { NodeState } from './node-state.ts'
import { emptyState, type State } from './state.ts'

/** A state that is not stored. Its records need only the fields that the test uses. */
export function memoryState({ link = null, ...records }: Partial<State & Pick<NodeState, 'link'>> = {}): NodeState {
  const state = new NodeState({ ...emptyState(), ...records }, { commit() {}, note() {} }, new Map())
  state.set({ link })
  return state
}
