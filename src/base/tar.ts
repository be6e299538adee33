// Writes archives that tar(1) unpacks, in the pax Interchange Format of POSIX.1-2001.

const BLOCK_OCTETS = 512
/** The limits of a ustar header. The pax records before it carry the full values. */
const NAME_OCTETS = 100
const OLD_ID_MAX = 0o7777777

export type TarEntry = Readonly<{
  /** Without a leading "/". */
  path: string
  uid: number
  gid: number
  mode: number
  /** Default: 1970. */
  modifiedMs?: number
  /** null for a directory. */
  content: Uint8Array | null
}>

/** Ends an archive. */
export const TAR_END = Buffer.alloc(2 * BLOCK_OCTETS)

export function tarOf(entries: readonly TarEntry[]): Buffer {
  return Buffer.concat([...entries.map(tarMember), TAR_END])
}

/** One entry, for an archive that is written in pieces. */
export function tarMember(entry: TarEntry): Buffer {
  const { path, uid, gid, content } = entry
  const records = Buffer.from([record('path', path), record('uid', String(uid)), record('gid', String(gid))].join(''))
  return Buffer.concat([
    header('x', { ...entry, path: 'pax', uid: 0, gid: 0, mode: 0 }, records.length), ...padded(records),
    header(content === null ? '5' : '0', entry, content?.length ?? 0), ...padded(content),
  ])
}

/** A global header with a comment, to put before an archive. */
export function commentHeader(comment: string): Buffer {
  const content = Buffer.from(record('comment', comment))
  const entry = { path: 'pax_global_header', uid: 0, gid: 0, mode: 0o600, content }
  return Buffer.concat([header('g', entry, content.length), ...padded(content)])
}

/** "LENGTH KEY=VALUE\n", where the length counts its own digits. */
function record(key: string, value: string): string {
  const rest = ` ${key}=${value}\n`
  const octets = Buffer.byteLength(rest)
  const length = octets + String(octets).length
  return `${octets + String(length).length}${rest}`
}

function header(type: string, { gid, mode, modifiedMs = 0, path, uid }: TarEntry, octets: number): Buffer {
  const block = Buffer.alloc(BLOCK_OCTETS)
  const number = (value: number, at: number, length: number) =>
    block.write(`${value.toString(8).padStart(length - 1, '0')}\0`, at)
  Buffer.from(path).copy(block, 0, 0, NAME_OCTETS)
  number(mode, 100, 8)
  number(uid > OLD_ID_MAX ? 0 : uid, 108, 8)
  number(gid > OLD_ID_MAX ? 0 : gid, 116, 8)
  number(octets, 124, 12)
  number(Math.floor(modifiedMs / 1000), 136, 12)
  block.write('        ', 148) // the checksum is computed with its own field as blanks
  block.write(type, 156)
  block.write('ustar\x0000', 257)
  number(block.reduce((sum, octet) => sum + octet, 0), 148, 7)
  return block
}

function padded(content: Uint8Array | null): Uint8Array[] {
  if (content === null) return []
  return [content, Buffer.alloc((BLOCK_OCTETS - content.length % BLOCK_OCTETS) % BLOCK_OCTETS)]
}
