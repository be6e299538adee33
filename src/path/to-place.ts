// hot: the last step for a unicast frame from a port, when its destination is known
import { isHolding } from './conntrack/table.ts'
import { DROP_NO_VTEP, DROP_TO_ITSELF } from './counters.ts'
import { tunnelAlone } from './encapsulate.ts'
import { NOWHERE, PORT_BALANCED } from './fib/image.ts'
import { isBalanced, portWord } from './fib/tables.ts'
import { flowHash } from './frame.ts'
import { mapDirect } from './lb/direct.ts'
import { answerFromPort } from './lb/reverse-nat.ts'
import { toVirtual } from './lb/vip.ts'
import { deliver, drop, outerTos, type Plane } from './plane.ts'
import { mayPass } from './policy/guard.ts'

/**
 * Sends plane.frame, from the port in `slot`, to a port, a VIP or a VTEP.
 * @param place as STATION_PLACE
 * @param isBackend the result of mayBeBackend()
 */
export function toPlace(plane: Plane, slot: number, network: number, place: number, isBackend: boolean): void {
  const { frame } = plane
  if (place === slot) return drop(plane, DROP_TO_ITSELF)
  if (place < NOWHERE) return toVirtual(plane, slot, network, place)
  if (place === NOWHERE) return drop(plane, DROP_NO_VTEP)
  if ((isBackend && !mapDirect(plane, network)) || !mayPass(plane, slot, place)) return
  if (place >= 0) {
    if (portWord(plane.tables, slot, PORT_BALANCED) !== 0 || isHolding(plane.flows)) answerFromPort(plane, network)
    return deliver(plane, place, frame)
  }
  tunnelAlone(plane, network, ~place, flowHash(plane.ring.view, frame), outerTos(plane, frame))
}

/** Whether flows can lead to the FDB entry. After a restart, the tables may not show that yet. */
export function mayBeBackend(plane: Plane, station: number): boolean {
  return isBalanced(plane.tables, station) || isHolding(plane.flows)
}
