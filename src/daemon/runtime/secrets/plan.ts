// Determines from a request which secrets and configs the tasks of a service get.
import { ConflictError, LimitError, UsageError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { type ContentKind, CONTENTS_PER_TASK_MAX } from '../../../cluster/secrets/limits.ts'
import { type ContentFile, type ContentFiles, filesOf } from '../../../cluster/secrets/rows.ts'

type KnownContent = Readonly<{ id: string; name: string; templateDriver?: string | undefined }>
/** All existing secrets and configs. */
export type KnownContents = Readonly<Record<ContentKind, readonly KnownContent[]>>

/**
 * The files with IDs resolved to names; undefined if there are none.
 * @throws NotFoundError
 */
export function plannedFiles(kind: ContentKind, files: readonly ContentFile[], known: KnownContents,
): ContentFile[] | undefined {
  if (files.length === 0) return undefined
  return files.map(file => ({ ...file, name: findNamed(kind, known[kind], file.name).name }))
}

/** Whether a task has a secret or config with a template driver. */
export function hasTemplatedFiles(files: ContentFiles, known: KnownContents): boolean {
  return filesOf(files)
    .some(({ kind, name }) => known[kind].some(one => one.name === name && one.templateDriver !== undefined))
}

type FilesChange = Readonly<{
  before: readonly ContentFile[] | undefined
  add: readonly ContentFile[] | undefined
  /** By name or id. */
  remove: readonly string[] | undefined
}>

/**
 * Removals apply before additions.
 * @throws ConflictError if the service lacks a file that is to be removed
 */
export function changedFiles(service: string, kind: ContentKind, { add = [], before = [], remove = [] }: FilesChange,
  known: KnownContents): ContentFile[] | undefined {
  const gone = remove.map(which => {
    const name = known[kind].find(({ id }) => id === which)?.name ?? which
    if (before.some(file => file.name === name)) return name
    throw new ConflictError(`service "${service}" does not use the ${kind} "${which}"`, { name: which })
  })
  return plannedFiles(kind, [...before.filter(({ name }) => !gone.includes(name)), ...add], known)
}

/** @throws UsageError, ConflictError, LimitError */
export function checkFiles(files: ContentFiles): void {
  const placed = filesOf(files)
  if (placed.length > CONTENTS_PER_TASK_MAX) {
    throw new LimitError(`too many secrets and configs: ${placed.length} (maximum ${CONTENTS_PER_TASK_MAX} per task)`)
  }
  const targets = new Map<string, string>()
  for (const { kind, name, target } of placed) {
    const other = targets.get(target)
    if (target === '/') throw new UsageError(`invalid target "/" for ${kind} "${name}"; specify a file path`)
    if (other !== undefined) {
      throw new ConflictError(`${other} and ${kind} "${name}" have a conflicting target: ${target}; `
        + 'specify another with source=NAME,target=FILE', { target })
    }
    targets.set(target, `${kind} "${name}"`)
  }
}
