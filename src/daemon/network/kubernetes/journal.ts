// Keeps the Kubernetes objects on disk, so that the last rules hold after a restart without the API server. Each line
// has a checksum and a list of changes. The file starts with all objects, and is rewritten when it has doubled.
import { readFileSync } from 'node:fs'
import { appendFile, rename, rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import { syncPath } from '../../../base/durable-files.ts'
import { ConflictError } from '../../../base/errors.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { KUBERNETES_CHANGES_MAX, type KubernetesChange } from '../../../cluster/policy/kubernetes.ts'

const GROWTH_BYTES_MIN = 1 << 20
const CHECKSUM_DIGITS = 8
const WRITING = { mode: 0o600, flush: true }

const checksumOf = (json: string): string => crc32(json).toString(16).padStart(CHECKSUM_DIGITS, '0')

export class KubernetesJournal {
  readonly path: string
  /** What may be appended before the next rewrite. 0 while the end of the file may be incomplete. */
  #spareBytes = 0

  constructor(path: string) {
    this.path = path
  }

  /** @returns null if there is no file @throws if it is damaged, other than by an interrupted append */
  read(): KubernetesChange[] | null {
    const lines = unlessMissing(() => readFileSync(this.path, 'utf8'))?.trimEnd().split('\n')
    if (lines === undefined) return null
    let isWhole = false
    const changes = lines.flatMap((line, n): KubernetesChange[] => {
      const json = line.slice(CHECKSUM_DIGITS)
      if (!line.startsWith(checksumOf(json))) {
        if (n === lines.length - 1) return []
        throw new ConflictError(`line ${n + 1} is damaged`)
      }
      isWhole ||= json === '[]'
      return JSON.parse(json) as KubernetesChange[]
    })
    if (!isWhole) throw new ConflictError('the file is truncated')
    return changes
  }

  /** One at a time. @param changes null: they replace everything @param all the objects after the changes */
  async write(changes: readonly KubernetesChange[] | null, all: () => readonly KubernetesChange[]): Promise<void> {
    const line = changes === null ? null : lineOf(changes)
    const spareBytes = this.#spareBytes - (line?.length ?? 0)
    this.#spareBytes = 0
    if (line === null || spareBytes < 0) return this.#rewrite(all())
    await appendFile(this.path, line, WRITING)
    this.#spareBytes = spareBytes
  }

  async #rewrite(all: readonly KubernetesChange[]): Promise<void> {
    const fresh = `${this.path}.new`
    let bytes = 0
    function* lines(): Generator<string> {
      for (let at = 0; at < all.length; at += KUBERNETES_CHANGES_MAX) {
        const line = lineOf(all.slice(at, at + KUBERNETES_CHANGES_MAX))
        bytes += line.length
        yield line
      }
      yield lineOf([]) // marks the end of the complete set
    }
    try {
      await writeFile(fresh, lines(), WRITING)
      await rename(fresh, this.path)
    } finally {
      await rm(fresh, { force: true })
    }
    await syncPath(dirname(this.path))
    this.#spareBytes = Math.max(bytes, GROWTH_BYTES_MIN)
  }
}

function lineOf(changes: readonly KubernetesChange[]): string {
  const json = JSON.stringify(changes)
  return `${checksumOf(json)}${json}\n`
}
