// The grants that other nodes leave with the holder of an address for the time of their planned restarts.
//
// A pledge is an ordinary long grant: the holder asks that one node for it, and the node saves it, so it binds that
// node's next daemon too. The holder counts it as a vote in later rounds. A request replaces the grant before it, so every
// request to that node must ask for the long lifetime again until the holder has stopped counting the pledge.
import { leaseMs } from './timings.ts'

type Pledge = { readonly seconds: number; readonly round: number; readonly endMs: number; isGranted: boolean }

export class Pledges {
  readonly #byNode = new Map<string, Pledge>()

  /**
   * The node is about to restart. Like any lease, its pledge counts from before the request.
   * @param round no request so far has had this number or a higher one
   */
  want(node: string, seconds: number, round: number, nowMs: number): void {
    if (this.of(node, nowMs) !== undefined) return
    this.#byNode.set(node, { seconds, round, endMs: nowMs + leaseMs(seconds), isGranted: false })
  }

  of(node: string, nowMs: number): Readonly<Pledge> | undefined {
    if (nowMs >= (this.#byNode.get(node)?.endMs ?? Infinity)) this.#byNode.delete(node)
    return this.#byNode.get(node)
  }

  /**
   * A reply of the node has arrived. One that is no longer restarting ends its pledge.
   * @returns whether the next request to it differs
   */
  hear(node: string, round: number, reply: Readonly<{ isRestarting: boolean; isSavedGrant: boolean }>): boolean {
    const pledge = this.#byNode.get(node)
    if (pledge === undefined || round < pledge.round) return false
    if (!reply.isRestarting) return this.#byNode.delete(node)
    if (pledge.isGranted || !reply.isSavedGrant) return false
    pledge.isGranted = true
    return true
  }

  /** By node: until when its pledge binds it. */
  get ends(): Map<string, number> {
    return new Map([...this.#byNode].flatMap(([node, { endMs, isGranted }]) => isGranted ? [[node, endMs]] : []))
  }
}
