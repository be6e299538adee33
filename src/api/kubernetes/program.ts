// Copies the packaged program, with its Node, to the host, where the container runtime runs the CNI plugin.
import { createHash } from 'node:crypto'
import { cpSync, createReadStream, readFileSync, statSync } from 'node:fs'
import { mkdir, readdir, rename, rm, stat, utimes } from 'node:fs/promises'
import { join, relative } from 'node:path'

const DIGEST_DIGITS = 16
/** A plugin call that started before an upgrade still reads the previous version. */
const COPIES_MAX = 2
/** Larger files are streamed. For the thousands of small ones, synchronous calls are cheaper. */
const SMALL_BYTES_MAX = 1 << 20

/** @returns the copy, which is a subdirectory of `directory` named after its contents */
export async function copyProgram(source: string, directory: string): Promise<string> {
  const digest = await digestOf(source)
  const copy = join(directory, digest)
  await mkdir(directory, { recursive: true })
  // A power failure may have left files incomplete.
  if (await digestOf(copy).catch(() => null) !== digest) {
    const partial = `${copy}.partial`
    await rm(partial, { recursive: true, force: true })
    cpSync(source, partial, { recursive: true })
    await rm(copy, { recursive: true, force: true })
    await rename(partial, copy)
  }
  await utimes(copy, new Date(), new Date())
  const others = await Promise.all((await readdir(directory)).filter(name => name !== digest).map(async name => {
    const path = join(directory, name)
    return { path, usedMs: name.endsWith('.partial') ? 0 : (await stat(path)).mtimeMs }
  }))
  for (const [index, { path, usedMs }] of others.sort((a, b) => b.usedMs - a.usedMs).entries()) {
    if (usedMs === 0 || index >= COPIES_MAX - 1) await rm(path, { recursive: true, force: true })
  }
  return copy
}

async function digestOf(root: string): Promise<string> {
  const files = (await readdir(root, { recursive: true, withFileTypes: true })).filter(entry => entry.isFile())
    .map(({ name, parentPath }) => relative(root, join(parentPath, name))).sort()
  const hash = createHash('sha256')
  for (const file of files) {
    hash.update(`\0${file}\0`)
    const path = join(root, file)
    if (statSync(path).size <= SMALL_BYTES_MAX) hash.update(readFileSync(path))
    else for await (const part of createReadStream(path)) hash.update(part as Buffer)
  }
  return hash.digest('hex').slice(0, DIGEST_DIGITS)
}
