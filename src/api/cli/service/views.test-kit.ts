// Views of service tasks in states that take hours or failing nodes to reach.
import type { ServiceTaskView, ServiceView } from '../../client.ts'

const AT = '2026-01-02T03:04:05.000Z'

/** The task of a slot, running on node1 since AT. */
export function taskOf(service: ServiceView, slot: string, change: Partial<ServiceTaskView> = {}): ServiceTaskView {
  const digit = slot.slice(0, 1)
  return {
    id: digit.repeat(25), service: service.id, slot, name: `${service.name}.${slot}`,
    node: { id: 'n'.repeat(25), name: 'node1' }, generation: 1, command: ['app'], image: null,
    desired: 'running', state: 'running', error: '', exitCode: null, container: digit.repeat(64),
    createdAt: AT, stateAt: AT, ports: [], addresses: [], isAway: false, flows: null, ...change,
  }
}
