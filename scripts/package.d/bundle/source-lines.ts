// The table that maps positions in a chunk to source lines. Unlike a source map it needs no parsing, so a stack trace
// does not stall a packet worker. A row is the position (32 bits), the source file (16) and its line (16).

const ROW_BYTES = 8
const COLUMNS = 4096

/** Lines and columns count from 0. */
export type Mapping = Readonly<{ line: number; column: number; source: number; sourceLine: number }>

const positionOf = (line: number, column: number): number => line * COLUMNS + Math.min(column, COLUMNS - 1)

/** @param mappings in ascending order */
export function encodeLines(mappings: readonly Mapping[]): Buffer {
  const changes = mappings.filter(({ source, sourceLine }, i) =>
    source !== mappings[i - 1]?.source || sourceLine !== mappings[i - 1]?.sourceLine)
  const table = Buffer.alloc(changes.length * ROW_BYTES)
  for (const [i, { column, line, source, sourceLine }] of changes.entries()) {
    table.writeUInt32LE(positionOf(line, column), i * ROW_BYTES)
    table.writeUInt16LE(source, i * ROW_BYTES + 4)
    table.writeUInt16LE(sourceLine, i * ROW_BYTES + 6)
  }
  return table
}

export function findLine(table: Buffer, line: number, column: number): Pick<Mapping, 'source' | 'sourceLine'> | null {
  const position = positionOf(line, column)
  let [low, high] = [0, table.length / ROW_BYTES]
  while (low < high) {
    const middle = (low + high) >> 1
    if (table.readUInt32LE(middle * ROW_BYTES) <= position) low = middle + 1
    else high = middle
  }
  const row = (low - 1) * ROW_BYTES
  return row < 0 ? null : { source: table.readUInt16LE(row + 4), sourceLine: table.readUInt16LE(row + 6) }
}
