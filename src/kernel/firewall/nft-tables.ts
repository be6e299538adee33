// Reads from netlink which nftables tables exist, and whether their rules have changed: linux/netfilter/nf_tables.h.
import { hash } from 'node:crypto'
import { KernelError } from '../../base/errors.ts'
import { type Attributes, formatBody, parseAttributes, text, textOf } from '../netlink/message.ts'
import type { Rtnetlink } from '../netlink/rtnetlink.ts'
import { nftGeneration, openNftables } from './nft.ts'

/** `fingerprint` changes when the table is replaced or disabled, or gains or loses a rule or a chain. */
export type TableState = Readonly<{ rules: number; fingerprint: string }>

/** NFNL_SUBSYS_NFTABLES in the upper byte. */
const GET_TABLE = 10 << 8 | 1
const GET_RULE = 10 << 8 | 7
/** Both kinds of message name the table in this attribute. */
const TABLE_NAME = 1
/** NFTA_TABLE_FLAGS, NFTA_TABLE_USE and NFTA_TABLE_HANDLE. */
const TABLE_FIELDS = [2, 3, 4]
const RULE_HANDLE = 3
/** struct nfgenmsg: family, version, generation. */
const NFGENMSG_BYTES = 4
const FAMILY_NAMES: Readonly<Record<number, string>> = { 1: 'inet', 2: 'ip', 10: 'ip6' }

export class NftTables {
  readonly #prefix: string
  #socket: Rtnetlink | undefined
  #last: Readonly<{ generation: number; tables: ReadonlyMap<string, TableState> }> | undefined

  /** @param prefix of the names of the tables to read */
  constructor(prefix: string) {
    this.#prefix = prefix
  }

  /** By labels such as "ip filter". A kernel without nftables has none. */
  async read(): Promise<ReadonlyMap<string, TableState>> {
    let generation: number
    try {
      generation = await nftGeneration(this.#socket ??= openNftables())
    } catch (error) {
      if (error instanceof KernelError) return new Map()
      throw error
    }
    if (this.#last?.generation !== generation) this.#last = { generation, tables: await this.#dump(this.#socket) }
    return this.#last.tables
  }

  close(): void {
    this.#socket?.close()
  }

  async #dump(socket: Rtnetlink): Promise<Map<string, TableState>> {
    const tables = new Map<string, TableState>()
    for (const message of await socket.dump(GET_TABLE, Buffer.alloc(NFGENMSG_BYTES))) {
      const [family, table] = [message[0]!, attributesOf(message)]
      const name = textOf(table, TABLE_NAME) ?? ''
      if (!name.startsWith(this.#prefix) || FAMILY_NAMES[family] === undefined) continue
      const rules = await socket.dump(GET_RULE, formatBody(Uint8Array.of(family, 0, 0, 0), [[TABLE_NAME, text(name)]]))
      const fields = [
        ...TABLE_FIELDS.map(field => table.get(field)),
        ...rules.map(rule => attributesOf(rule).get(RULE_HANDLE)),
      ]
      const fingerprint = hash('sha256', Buffer.concat(fields.filter(field => field !== undefined)))
      tables.set(`${FAMILY_NAMES[family]} ${name}`, { rules: rules.length, fingerprint })
    }
    return tables
  }
}

function attributesOf(message: Buffer): Attributes {
  return parseAttributes(message.subarray(NFGENMSG_BYTES))
}
