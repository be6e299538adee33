// Changes the elements of nftables sets through netlink, without a process: linux/netfilter/nf_tables.h.
import { KernelError } from '../../base/errors.ts'
import { ENOENT } from '../constants.ts'
import { parseAttributes, textOf } from '../netlink/message.ts'
import * as sys from '../syscalls.ts'
import { ask, attribute, message, nested, NFNL_MSG_BATCH_BEGIN, NFNL_MSG_BATCH_END, NFNL_SUBSYS_NFTABLES,
  text } from './nft-messages.ts'
import { openNftables } from './nft.ts'
import { openFilter } from './port-rewrite.ts'

/** `timeoutMs`: Infinity for none; 0 or less removes the element. */
export type SetElement = Readonly<{ key: Buffer; timeoutMs: number }>

const NFPROTO_INET = 1
const NLM_F_CREATE = 0x400
const NFT_MSG = { getSet: 10, newElement: 12, getElement: 13, deleteElement: 14 }
/** Of a set, and of a list of elements. */
const NFTA = { table: 1, set: 2, elements: 3 }
const NFTA_SET_ELEM = { key: 1, timeout: 4 }
const NFTA_LIST_ELEM = 1
const NFTA_DATA_VALUE = 1
const NFGENMSG_BYTES = 4
/** A transaction must fit into the socket's send buffer. */
const BATCH_ELEMENTS_MAX = 256

/** The sets of one inet table. Every method throws KernelError if the kernel refuses. */
export type NftSets = Readonly<{
  names(): Promise<string[]>
  /** Also false if the set does not exist. */
  has(set: string, key: Buffer): boolean
  /** Adds, renews or removes elements with distinct keys. @returns false if the set does not exist */
  put(set: string, elements: readonly SetElement[]): boolean
  close(): void
}>

/** The socket is opened when it is first needed. */
export function openNftSets(table: string): NftSets {
  let fd: number | undefined
  const succeeds = (messages: Buffer[]): boolean => {
    try {
      ask(fd ??= openFilter(), messages)
      return true
    } catch (error) {
      if (error instanceof KernelError && error.errno === ENOENT) return false
      throw error
    }
  }
  const request = (type: number, set: string, elements: readonly Buffer[]): Buffer =>
    message(NFNL_SUBSYS_NFTABLES << 8 | type, type === NFT_MSG.newElement ? NLM_F_CREATE : 0, NFPROTO_INET, 0,
      attribute(NFTA.table, text(table)), attribute(NFTA.set, text(set)), nested(NFTA.elements, ...elements))
  return {
    names: () => setNames(table),
    has: (set, key) => succeeds([request(NFT_MSG.getElement, set, [element(key)])]),
    put(set, elements) {
      for (let at = 0; at < elements.length; at += BATCH_ELEMENTS_MAX) {
        const some = elements.slice(at, at + BATCH_ELEMENTS_MAX)
        // Before Linux 6.12, adding an element again keeps its timeout, so it is deleted first. That requires it to exist.
        const deleted = some.filter(one => one.timeoutMs !== Infinity).map(one => element(one.key))
        const added = some.filter(one => one.timeoutMs > 0).map(one => element(one.key, one.timeoutMs))
        const steps = [[NFT_MSG.newElement, deleted], [NFT_MSG.deleteElement, deleted], [NFT_MSG.newElement,
          added]] as const
        const batch = [
          message(NFNL_MSG_BATCH_BEGIN, 0, 0, NFNL_SUBSYS_NFTABLES),
          ...steps.flatMap(([type, list]) => list.length === 0 ? [] : [request(type, set, list)]),
          message(NFNL_MSG_BATCH_END, 0, 0, NFNL_SUBSYS_NFTABLES),
        ]
        // It is tried twice, because an element can expire between the first two steps.
        if (![batch, batch].some(succeeds)) return false
      }
      return true
    },
    close() {
      if (fd !== undefined) sys.close(fd)
      fd = undefined
    },
  }
}

function element(key: Buffer, timeoutMs = Infinity): Buffer {
  const attributes = [nested(NFTA_SET_ELEM.key, attribute(NFTA_DATA_VALUE, key))]
  if (timeoutMs !== Infinity) {
    const timeout = Buffer.alloc(8)
    // In whole seconds, because the kernel rounds down to jiffies and takes 0 for no timeout.
    timeout.writeBigUInt64BE(BigInt(Math.ceil(timeoutMs / 1000) * 1000))
    attributes.push(attribute(NFTA_SET_ELEM.timeout, timeout))
  }
  return nested(NFTA_LIST_ELEM, ...attributes)
}

async function setNames(table: string): Promise<string[]> {
  const socket = openNftables()
  try {
    const body = Buffer.concat([Buffer.of(NFPROTO_INET, 0, 0, 0), attribute(NFTA.table, text(table))])
    return (await socket.dump(NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG.getSet, body))
      .flatMap(set => textOf(parseAttributes(set.subarray(NFGENMSG_BYTES)), NFTA.set) ?? [])
  } catch (error) {
    if (error instanceof KernelError && error.errno === ENOENT) return []
    throw error
  } finally {
    socket.close()
  }
}
