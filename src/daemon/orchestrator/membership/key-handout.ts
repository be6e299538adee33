// A node that hands out gossip keys must know which nodes those keys exclude. So the signed revocations travel with the
// keys, and a node that has lost them withholds its keys.
import type { Member } from '../../../cluster/identity/member.ts'
import { shellWordOf } from '../../../cluster/mesh/address.ts'
import { type Request, REVOCATIONS_SENT_MAX } from '../../../cluster/rpc/calls.ts'
import type { Line } from '../../../cluster/rpc/dial.ts'
import { refuse, type Refused } from '../../../cluster/rpc/protocol.ts'
import { OctetReader, OctetWriter } from '../../../cluster/tables/octets.ts'
import { type AgedRow, readRow, writeRow } from '../../../cluster/tables/row-codec.ts'
import type { Row } from '../../../cluster/tables/rows.ts'
import { removedKey, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { announcedNotice } from './announced-ring.ts'
import { isPresent } from './show.ts'
import { getsKeys, type KeyHistory, knowsRemovals } from './trust-decisions.ts'
import type { TrustParts } from './trust-parts.ts'

/** For a node that gossip reaches, and that can therefore lack only the latest. */
const RECENT_REVOCATIONS = 8

const isRevocation = ({ key, value }: Row): boolean => value !== null && key.startsWith(removedKey(''))

function decodeRevocations(encoded: readonly string[]): AgedRow[] {
  return encoded.flatMap(text => {
    const reader = new OctetReader(Buffer.from(text, 'base64'))
    const aged = readRow(reader, TABLE_CLUSTER, reader.u8())
    return reader.isGood && isRevocation(aged.row) ? [aged] : []
  })
}

export class KeyHandout {
  readonly #parts: TrustParts
  readonly #confirmed = new Set<string>()
  /** The revocations for which ifExposed() has had the keys replaced, by row key. */
  readonly #handled = new Set<string>()

  constructor(parts: TrustParts) {
    this.#parts = parts
  }

  /** The user has named this node as a member. */
  confirm(nodeId: string): void {
    this.#confirmed.add(nodeId)
  }

  get knowsRemovals(): boolean {
    return knowsRemovals(this.#history)
  }

  get #history(): KeyHistory {
    const { cluster: { node, replica: { state } }, identity: { current: { ring } }, revocations } = this.#parts
    const announcedEpoch = announcedNotice(node.tables)?.epoch ?? 0
    return { state, epoch: ring.epoch, announcedEpoch, removedMembers: revocations.removedMembers }
  }

  /** For a client that is not known to be removed. */
  refusal({ address: host, nodeId, nodeName }: Member): Refused | null {
    const { cluster: { address: { port } }, identity: { current } } = this.#parts
    const client = { isPresent: this.#isPresent(nodeId), isConfirmed: this.#confirmed.has(nodeId) }
    if (getsKeys(client, this.#history)) return null
    const self = current.certificate.nodeName
    return refuse('not-admitted', `${self} has lost the list of removed nodes, and withholds the gossip keys; start a `
      + `node that has the cluster state, or, if ${nodeName} was not removed, run on ${self}: `
      + `tapmesh join ${shellWordOf({ host, port })}`)
  }

  request({ hello, peer }: Line): Request<'keys'> {
    if (hello.comparesKeys !== true) return {}
    return { revocationsMax: this.#isPresent(peer.nodeId) ? RECENT_REVOCATIONS : REVOCATIONS_SENT_MAX }
  }

  revocations(count: number): string[] {
    return this.#rows().sort((a, b) => b.stamp.ms - a.stamp.ms)
      .slice(0, count).map(row => {
        const writer = new OctetWriter()
        writeRow(writer, row, 0)
        return Buffer.from(writer.done()).toString('base64')
      })
  }

  /** Call it in the turn in which the keys are taken. The tables verify these rows like any others. */
  takeRevocations(encoded: readonly string[] = []): void {
    const { cluster: { node }, revocations } = this.#parts
    const rows = decodeRevocations(encoded).filter(({ row }) => !revocations.has(row.key.slice(removedKey('').length)))
    if (rows.length === 0) return
    node.step({ type: 'rows', rows })
    node.step({ type: 'flush' })
  }

  /**
   * Calls `replace` if a node on the other side of a partition has missed a removal, so that the removed node may have its
   * keys. That happens once for each removal, because that side may reject it as void.
   * @returns whether it was called
   */
  ifExposed({ nodeId }: Member, encoded: readonly string[] | undefined, replace: () => void): boolean {
    if (encoded === undefined || this.#isPresent(nodeId)) return false
    const known = new Set(decodeRevocations(encoded).map(({ row }) => row.key))
    const missing = this.#rows().filter(({ key }) => !known.has(key) && !this.#handled.has(key))
    if (missing.length > 0) replace()
    for (const { key } of missing) this.#handled.add(key)
    return missing.length > 0
  }

  #rows(): Row[] {
    return [...this.#parts.cluster.node.tables.allRows(TABLE_CLUSTER)].map(({ row }) => row).filter(isRevocation)
  }

  #isPresent(nodeId: string): boolean {
    return this.#parts.cluster.node.members().some(member => member.id === nodeId && isPresent(member))
  }
}
