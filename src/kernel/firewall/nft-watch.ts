// Reports changes of nftables tables, as by `nft flush ruleset`: linux/netfilter/nf_tables.h.
import netlink from 'netlink'
import { parseAttributes, textOf } from '../netlink/message.ts'
import { openNetlinkSocket } from '../netlink/netlink-socket.ts'

const NFNLGRP_NFTABLES = 7
/** Messages about a table, and about its chains, rules, sets and set elements, all name it in this attribute. */
const NFTA_TABLE_NAME = 1
/** NFT_MSG_NEWSETELEM and NFT_MSG_DELSETELEM. They are not reported, because DNS lookups cause them all the time. */
const ELEMENT_MESSAGES = [10 << 8 | 12, 10 << 8 | 14]
/** struct nfgenmsg: family, version, generation. */
const NFGENMSG_BYTES = 4

/**
 * Watches the calling thread's network namespace until the returned function is called, once. The caller's own changes
 * are reported too. Notifications that overflow the socket are lost, so the caller must also check periodically.
 * @param prefix of the names of the tables
 * @throws KernelError without nftables or CAP_NET_ADMIN
 */
export function watchTables(prefix: string, onChange: () => void): () => void {
  const socket = openNetlinkSocket(netlink.Protocol.NETFILTER)
  try {
    socket.addMembership(NFNLGRP_NFTABLES)
  } catch (error) {
    socket.close()
    throw error
  }
  socket.unref()
  socket.on('error', () => {})
  let isPending = false
  socket.on('message', (datagram, from) => {
    if (isPending || from.port !== 0 || !namesTable(datagram, prefix)) return
    isPending = true
    // An exception inside a callback of the package would abort the process.
    setImmediate(() => {
      isPending = false
      onChange()
    })
  })
  return () => socket.close()
}

function namesTable(datagram: Buffer, prefix: string): boolean {
  try {
    return netlink.parseMessages(datagram).some(({ data, type }) => !ELEMENT_MESSAGES.includes(type)
      && textOf(parseAttributes(data.subarray(NFGENMSG_BYTES)), NFTA_TABLE_NAME)?.startsWith(prefix) === true)
  } catch {
    return false
  }
}
