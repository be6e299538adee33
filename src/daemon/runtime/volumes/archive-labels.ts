// The labels of a volume, as a comment at the start of its archive. Other programs ignore it.
import { Readable } from 'node:stream'
import { z } from 'zod'
import { LimitError } from '../../../base/errors.ts'
import { parseJson } from '../../../base/parse-json.ts'
import { commentHeader } from '../../../base/tar.ts'
import { ArchiveError } from './archive.ts'

type Labels = Record<string, string>

/** As JSON. Go's reader, and so podman, rejects a header of more than 1 MiB. */
export const ARCHIVE_LABELS_BYTES_MAX = 512 << 10
const BLOCK_BYTES = 512
/** The header block, and the length and keyword of the record. */
const OVERHEAD_BYTES_MAX = 1024
const COMMENT = /^\d+ comment=(\{"tapmeshVolume":[^\n]*)\n/

const comment = z.object({ tapmeshVolume: z.object({ labels: z.record(z.string(), z.string()) }) })

/** @throws LimitError */
export function labelsHeader(labels: Labels): Buffer {
  if (Buffer.byteLength(JSON.stringify(labels)) > ARCHIVE_LABELS_BYTES_MAX) {
    throw new LimitError(
      `the labels of the volume exceed the ${ARCHIVE_LABELS_BYTES_MAX >> 10} KiB that an archive holds`,
    )
  }
  return commentHeader(JSON.stringify({ tapmeshVolume: { labels } }))
}

/**
 * Reads the start of an archive.
 * @returns its labels, or null if another program wrote it; and the whole archive again
 */
export async function readLabels(source: AsyncIterable<Buffer>): Promise<{ labels: Labels | null; archive: Readable }> {
  const iterator = source[Symbol.asyncIterator]()
  const chunks: Buffer[] = []
  for (let length = 0; length < ARCHIVE_LABELS_BYTES_MAX + OVERHEAD_BYTES_MAX;) {
    const next = await iterator.next()
    if (next.done === true) break
    chunks.push(next.value)
    length += next.value.length
  }
  const start = Buffer.concat(chunks)
  if (start.length === 0) throw new ArchiveError('the input is empty')
  async function* whole(): AsyncGenerator<Buffer> {
    yield start
    yield* { [Symbol.asyncIterator]: () => iterator }
  }
  const [, json = ''] = COMMENT.exec(start.toString('utf8', BLOCK_BYTES)) ?? []
  return {
    labels: parseJson(json, comment)?.tapmeshVolume.labels ?? null,
    archive: Readable.from(whole(), { objectMode: false }),
  }
}
