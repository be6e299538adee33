// The tags that a load, an import or `tag` has set on this node, and that name no registry. podman completes them with
// "localhost/" or "docker.io/", so its store does not distinguish them from tags that were pulled.
import { replaceUnsynced } from '../../../base/atomic-files.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { fullName, hasRegistry, withTag } from '../../../cluster/services/spec/image-names.ts'

const FILE = 'local-tags'

export class LocalTags {
  readonly #directory: string
  readonly #onError: (error: unknown) => void
  readonly #tags: Set<string>

  /** @param onError for a failed write, which fails no operation: a full disk must not prevent a removal */
  constructor(stateDirectory: string, onError: (error: unknown) => void) {
    this.#directory = `${stateDirectory}/images`
    this.#onError = onError
    this.#tags = new Set(readOrEmpty(`${this.#directory}/${FILE}`).split('\n').filter(tag => tag !== ''))
  }

  /** @param name as a user writes it */
  has(name: string): boolean {
    return spellingsOf(name).some(tag => this.#tags.has(tag))
  }

  /** @param tag as podman stores it */
  add(tag: string): void {
    if (!/^(?:localhost|docker\.io)\//.test(tag) || this.#tags.has(tag)) return
    this.#tags.add(tag)
    this.#save()
  }

  forget(...names: readonly string[]): void {
    const deleted = names.flatMap(spellingsOf).filter(tag => this.#tags.delete(tag))
    if (deleted.length > 0) this.#save()
  }

  #save(): void {
    try {
      replaceUnsynced(this.#directory, { name: FILE, text: [...this.#tags].join('\n'), mode: 0o600 })
    } catch (error) {
      this.#onError(error)
    }
  }
}

function spellingsOf(name: string): string[] {
  const tagged = withTag(name)
  return hasRegistry(name) ? [fullName(tagged)] : [fullName(tagged), `localhost/${tagged}`]
}
