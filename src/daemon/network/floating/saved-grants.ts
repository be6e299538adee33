// The long leases that this node has granted, in floating.json in the state directory. The file exists only while a
// node restarts as planned.
import { readFileSync, rmSync } from 'node:fs'
import { z } from 'zod'
import { saveFile } from '../../../base/durable-files.ts'
import { parseJson } from '../../../base/parse-json.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import type { LongGrant } from '../../../cluster/floating/grants.ts'
import type { Disk } from '../../store/disk.ts'

const FILE = 'floating.json'
const shape = z.array(z.object({ address: z.string(), node: z.string(), seconds: z.int().min(1) }))

/** @throws if the file exists, but cannot be read */
export function readGrants(directory: string): LongGrant[] {
  const path = `${directory}/${FILE}`
  const grants = parseJson(unlessMissing(() => readFileSync(path, 'utf8')) ?? '[]', shape)
  if (grants === null) throw new Error(`${path} is damaged`)
  return grants
}

/**
 * @returns a function that reports whether these grants are on disk, and otherwise starts to save them. Until then the
 * lease is refused, and the holder asks again.
 */
export function makeGrantSaver(directory: string, disk: Disk,
  onError: (error: unknown) => void): (grants: readonly LongGrant[]) => boolean {
  let saved: string | null = null
  let isSaving = false
  return grants => {
    const text = JSON.stringify(grants)
    if (isSaving || text === saved) return !isSaving
    saved = null
    isSaving = true
    void disk.run(() => saveGrants(directory, grants)).then(() => saved = text, onError).then(() => isSaving = false)
    return false
  }
}

/** A removal need not be synced: a grant that comes back only delays other nodes. */
export async function saveGrants(directory: string, grants: readonly LongGrant[]): Promise<void> {
  if (grants.length === 0) rmSync(`${directory}/${FILE}`, { force: true })
  else await saveFile(directory, { name: FILE, text: `${JSON.stringify(grants)}\n`, mode: 0o600 })
}
