// The long leases that this node has granted, in floating.json in the state directory. The file exists only while a
// holder restarts.
import { readFileSync, rmSync } from 'node:fs'
import { z } from 'zod'
import { replaceFile } from '../../../base/atomic-files.ts'
import { parseJson } from '../../../base/parse-json.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import type { LongGrant } from '../../../cluster/floating/grants.ts'

const FILE = 'floating.json'
const shape = z.array(z.object({ address: z.string(), node: z.string(), seconds: z.int().min(1) }))

/** @throws if the file exists, but cannot be read */
export function readGrants(directory: string): LongGrant[] {
  const path = `${directory}/${FILE}`
  const grants = parseJson(unlessMissing(() => readFileSync(path, 'utf8')) ?? '[]', shape)
  if (grants === null) throw new Error(`${path} is damaged`)
  return grants
}

/** A removal need not be synced: a grant that comes back only delays other nodes. */
export function saveGrants(directory: string, grants: readonly LongGrant[]): void {
  if (grants.length === 0) rmSync(`${directory}/${FILE}`, { force: true })
  else replaceFile(directory, { name: FILE, text: `${JSON.stringify(grants)}\n`, mode: 0o600 })
}
