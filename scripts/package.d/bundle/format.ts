// The format of a .bundle file: the length of the index (4 bytes), the index as JSON, and the parts that it lists.

/** The offset after the index, and the length. */
export type Extent = readonly [offset: number, length: number]

export type Chunk = Readonly<{
  /** A function expression of type ChunkFunction. */
  code: Extent
  checksum: number
  /** See source-lines.ts. */
  lines: Extent
}>

export type Index = Readonly<{
  entry: string
  chunks: Readonly<Record<string, Chunk>>
  /** The paths of the source files, one per line. */
  sources: Extent
}>

/** Evaluates a chunk, and returns its exports. `dist` is the URL of the directory dist/. */
export type ChunkFunction = (load: (name: string) => Promise<unknown>, require: NodeJS.Require, dist: string) =>
  Promise<unknown>

export const INDEX_OFFSET = 4
