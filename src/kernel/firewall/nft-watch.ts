// Reports the removal of an nftables table, as by `nft flush ruleset`: linux/netfilter/nf_tables.h.
import netlink from 'netlink'
import { parseAttributes, textOf } from '../netlink/message.ts'
import { openNetlinkSocket } from '../netlink/netlink-socket.ts'

const NFNLGRP_NFTABLES = 7
const NFT_MSG_DELTABLE = 10 << 8 | 2
const NFTA_TABLE_NAME = 1
/** struct nfgenmsg: family, version, generation. */
const NFGENMSG_BYTES = 4

/**
 * Watches the calling thread's network namespace until the returned function is called, once. Notifications that
 * overflow the socket are lost, so the caller must also check periodically.
 * @throws KernelError without nftables or CAP_NET_ADMIN
 */
export function watchTableRemoval(name: string, onRemoved: () => void): () => void {
  const socket = openNetlinkSocket(netlink.Protocol.NETFILTER)
  try {
    socket.addMembership(NFNLGRP_NFTABLES)
  } catch (error) {
    socket.close()
    throw error
  }
  socket.unref()
  socket.on('error', () => {})
  // An exception inside a callback of the package would abort the process.
  socket.on('message', (datagram, from) => { if (from.port === 0 && removesTable(datagram, name)) setImmediate(onRemoved) })
  return () => socket.close()
}

function removesTable(datagram: Buffer, name: string): boolean {
  try {
    return netlink.parseMessages(datagram).some(({ data, type }) => type === NFT_MSG_DELTABLE
      && textOf(parseAttributes(data.subarray(NFGENMSG_BYTES)), NFTA_TABLE_NAME) === name)
  } catch {
    return false
  }
}
