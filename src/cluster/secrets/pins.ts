// A service's row records which content each of its secrets and configs had when the service was given it. Its tasks
// keep getting that content if a manager that did not know of the service removes the secret, or creates another one
// with its name. Older releases ignore the pins, and drop them when they update the service.
import { contentId } from './content-id.ts'
import type { ContentKind } from './limits.ts'
import { loginScopeOf } from './registry-logins.ts'
import { type ContentFiles, contentPin, type ContentPin, type ContentRow, filesOf } from './rows.ts'

/** By contentId(). */
type Pins = Record<string, ContentPin>
type Pinning = Readonly<{ spec: Readonly<{ task: ContentFiles }>; pins?: Pins | undefined }>
type Contents = Readonly<Record<ContentKind, ReadonlyMap<string, ContentRow>>>
export type PinnedContent = ContentPin & Readonly<{ id: string; kind: ContentKind; name: string; target: string }>

/** The pins of the files that the service has. An automatic rollback can leave others in its row. */
export function pinnedContents({ pins, spec }: Pinning): PinnedContent[] {
  if (pins === undefined) return []
  const files = new Map(
    filesOf(spec.task).map(({ kind, name, target }) => [contentId(kind, name), { kind, name, target }]),
  )
  return [...files].flatMap(([id, file]) => pins[id] === undefined ? [] : { ...pins[id], ...file, id })
}

/** Those that the cluster no longer lists under their names. */
export function unlistedContents(service: Pinning, contents: Contents): PinnedContent[] {
  return pinnedContents(service).filter(({ digest, id, kind }) => contents[kind].get(id)?.digest !== digest)
}

/** For the next version of a service. A registry login is not pinned, because `tapmesh login` replaces it. */
export function nextPins(files: ContentFiles, before: Pinning | undefined, contents: Contents): Pins | undefined {
  const kept = before === undefined ? [] : pinnedContents(before)
  const pins = filesOf(files).flatMap(({ kind, name }): [string, ContentPin][] => {
    const id = contentId(kind, name)
    const row = contents[kind].get(id)
    const found = kept.find(one => one.id === id) ?? (row && loginScopeOf(row) === null ? row : undefined)
    return found === undefined ? [] : [[id, contentPin.parse(found)]]
  })
  return pins.length === 0 ? undefined : Object.fromEntries(pins)
}
