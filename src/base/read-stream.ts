// Reads a stream whose length the other side chooses.

/** All of its bytes. @throws the result of `tooLong`, as soon as there are more than `bytesMax` */
export async function readAtMost(stream: AsyncIterable<Uint8Array>, bytesMax: number,
  tooLong: () => Error): Promise<Buffer> {
  const parts: Uint8Array[] = []
  let length = 0
  for await (const part of stream) {
    length += part.length
    if (length > bytesMax) throw tooLong()
    parts.push(part)
  }
  return Buffer.concat(parts)
}
