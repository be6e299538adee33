// Decrypts captured datagrams with the keys in this node's state directory, so the user needs permission to read them.
// The daemon hands out no keys, and the packet path is not involved.
import { createDecipheriv } from 'node:crypto'
import { TapmeshError } from '../../../base/errors.ts'
import { putLast } from '../../../base/lru.ts'
import { loadNetworkKeys } from '../../../cluster/sealing/key-store.ts'
import { deriveTunnelKey } from '../../../cluster/sealing/keys.ts'
import { sealingRow, TABLE_SEALING } from '../../../cluster/sealing/rows.ts'
import type { OpenSealed } from '../../../wire/dump.ts'
import {
  AUTHENTICATED_OCTETS, NONCE_AT, NONCE_OCTETS, pieceNumber, pieceOctets, recordPieces, SEALED_HEADER_OCTETS, sealedSpi,
  TAG_OCTETS,
} from '../../../wire/sealed.ts'
import { VIRTIO_HEADER_OCTETS } from '../../../wire/virtio.ts'
import type { Client } from '../../client.ts'

const KEYS_MAX = 65_536
const RECORDS_MAX = 256
/** The minimum interval between key reloads, while datagrams arrive that match no key. */
const REFRESH_MS = 1000

export class SealedOpener {
  readonly #client: Client
  /** By SPI. */
  readonly #keys = new Map<number, Uint8Array>()
  /** The fragments of incomplete records, by header. */
  readonly #records = new Map<string, (Buffer | null)[]>()
  #refreshAtMs = 0

  constructor(client: Client) {
    this.#client = client
  }

  /** Without a daemon, or permission to read its keys, no keys are loaded. */
  async refresh(): Promise<void> {
    this.#refreshAtMs = Infinity
    try {
      await this.#load()
    } catch (error) {
      if (!(error instanceof TapmeshError)) throw error
    }
    this.#refreshAtMs = performance.now() + REFRESH_MS
  }

  readonly open: OpenSealed = (dv, at) => {
    const key = this.#keys.get(sealedSpi(dv, at))
    if (key === undefined) {
      if (performance.now() >= this.#refreshAtMs) void this.refresh()
      return null
    }
    const datagram = Buffer.from(new Uint8Array(dv.buffer, dv.byteOffset + at, SEALED_HEADER_OCTETS + pieceOctets(dv, at)))
    const header = datagram.subarray(0, AUTHENTICATED_OCTETS)
    const name = header.toString('hex')
    const pieces = this.#records.get(name) ?? Array.from({ length: recordPieces(dv, at) }, () => null)
    pieces[pieceNumber(dv, at)] = datagram.subarray(SEALED_HEADER_OCTETS)
    putLast(this.#records, name, pieces, RECORDS_MAX)
    if (!pieces.every(piece => piece !== null)) return null
    this.#records.delete(name)
    return opened(key, header, Buffer.concat(pieces))?.subarray(pieces.length === 1 ? 0 : VIRTIO_HEADER_OCTETS) ?? null
  }

  async #load(): Promise<void> {
    const file = (await this.#client.networks()).find(({ sealing }) => sealing?.key != null)?.sealing?.key?.file
    if (file === undefined) return
    const keys = loadNetworkKeys(file)
    const [cluster, rows] = await Promise.all([this.#client.cluster(), this.#client.table(TABLE_SEALING)])
    const ends = rows.flatMap(({ key, value }) => {
      const [node = '', network = ''] = key.split('/')
      const salt = sealingRow.safeParse(value).data?.salt
      return salt === undefined ? [] : [{ node, network, salt }]
    })
    for (const networkKey of keys) {
      const all = ends.filter(({ network }) => network === networkKey.network)
      const own = all.find(({ node }) => node === cluster?.nodeId)
      if (own === undefined) continue
      const ways = all.flatMap(peer => [deriveTunnelKey(networkKey, own, peer), deriveTunnelKey(networkKey, peer, own)])
      for (const { key, spi } of ways) putLast(this.#keys, spi, key, KEYS_MAX)
    }
  }
}

function opened(key: Uint8Array, header: Buffer, record: Buffer): Buffer | null {
  const nonce = header.subarray(NONCE_AT, NONCE_AT + NONCE_OCTETS)
  const decipher = createDecipheriv('aes-128-ocb', key, nonce, { authTagLength: TAG_OCTETS })
    .setAAD(header).setAuthTag(record.subarray(-TAG_OCTETS))
  try {
    return Buffer.concat([decipher.update(record.subarray(0, -TAG_OCTETS)), decipher.final()])
  } catch {
    return null
  }
}
