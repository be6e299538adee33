// Images and tags that come from no registry: load, import and tag. Each runs in `images.changes`, and exempts its
// image from automatic removal.
import { statSync } from 'node:fs'
import { UsageError } from '../../../base/errors.ts'
import { checkImageName, familiarName, hasRegistry, repositoryOf,
  withTag } from '../../../cluster/services/spec/image-names.ts'
import { standsInFor } from '../../../cluster/services/spec/stand-ins.ts'
import { signalProcess } from '../../../kernel/process/processes.ts'
import { runProgram } from '../../../kernel/process/spawn.ts'
import { hostProgram } from '../tasks/rootfs.ts'
import { ArchiveError } from '../volumes/archive.ts'
import { endsAfterEntry, isTruncated } from './archives.ts'
import type { Images } from './images.ts'
import { PodmanError, PULL_MS_MAX } from './podman.ts'
import { DOCUMENT_BYTES_MAX } from './stored-documents.ts'
import type { ImageImport } from './views.ts'

const TRUNCATED = 'is truncated or is not a tar file; copy or create it again'

/** As Docker completes a name. podman would put "localhost/" in front. */
function fullTag(name: string): string {
  if (hasRegistry(name) && !/^(?:index\.)?docker\.io\//.test(name)) return withTag(name)
  const short = familiarName(name)
  return `docker.io/${short.includes('/') ? '' : 'library/'}${short}`
}

/** The one of an image's tags that `name` stands for. */
export function tagAmong(tags: readonly string[], name: string): string | undefined {
  return tags.find(tag => tag === fullTag(name)) ?? tags.find(tag => `/${tag}`.endsWith(`/${withTag(name)}`))
}

/** @throws UsageError */
export function checkNewTag(name: string): void {
  checkImageName(name)
  if (/@|^sha256:|^[0-9a-f]{64}(?::|$)/.test(name)) {
    throw new UsageError(`invalid tag "${name}": it must not be a digest or an ID; specify a name such as app:2`)
  }
  if (/\/.*[A-Z]/.test(repositoryOf(fullTag(name)))) {
    throw new UsageError(`invalid reference format: the repository name of "${name}" must be lowercase`)
  }
}

export async function tagImage(images: Images, id: string, name: string): Promise<void> {
  const tag = (full: string): Promise<string> =>
    images.podman.run(['tag', '--', id, full]).finally(() => images.forgetTags())
  await images.pulled.forget(id)
  await tag(fullTag(name)).catch(explain(`cannot create tag ${name}`))
  images.localTags.add(fullTag(name))
  if (!hasRegistry(name)) {
    // podman tries localhost/ and its search registries first, so the short name may still mean another image.
    const { Id, RepoTags } = await images.inspect(withTag(name))
    const preferred = Id === id ? undefined : tagAmong(RepoTags ?? [], name)
    if (preferred !== undefined) await tag(preferred)
  }
  images.onEvent('tag', `sha256:${id}`, familiarName(name))
}

/** @returns the tags, or "sha256:ID" for an image that has none */
export async function loadImages(images: Images, path: string): Promise<string[]> {
  const load = async (file: string): Promise<string> => {
    const truncated = new ArchiveError(`cannot load the archive: it ${TRUNCATED}`)
    const lacksEnd = await isTruncated(file)
    if (lacksEnd && !await endsAfterEntry(file)) throw truncated
    return images.podman.run(['load', '-q', '-i', file], { isLong: true }).catch((error: unknown) => {
      // For an archive that lacks some of its files, podman lists the formats that it does not match.
      throw lacksEnd && error instanceof PodmanError && !isDiskFull(error) ? truncated : error
    }).catch(explainFullDisk(images, 'load'))
  }
  const output = await images.archives.decompressed(path, load).finally(() => images.forgetTags())
  const names = [...output.matchAll(/^Loaded image(?:\(s\))?: (.+)$/gm)].flatMap(([, list = '']) => list.split(','))
  for (const { id, labels, names: tags } of await images.list()) {
    const loaded = names.flatMap(name => tagAmong(tags, name) ?? [])
    if (loaded.length === 0 && !names.some(name => name.endsWith(id))) continue
    for (const tag of loaded) {
      if (standsInFor({ Config: { Labels: labels } }, tag)) images.localTags.forget(tag)
      else images.localTags.add(tag)
    }
    await images.pulled.forget(id)
    images.onEvent('load', `sha256:${id}`)
  }
  return names
}

/** Docker writes "app:1" into its archives, which podman loads as "localhost/app:1". This restores such names. */
export async function loadAsDocker(images: Images, path: string): Promise<string[]> {
  const before = (await images.list()).flatMap(({ names }) => names)
  const loaded = await loadImages(images, path)
  if (!loaded.some(name => name.startsWith('localhost/'))) return loaded
  const { output: manifest } = await runProgram(
    { argv: [hostProgram('tar'), '-xOf', path, '--no-anchored', 'manifest.json'], cwd: '/',
      env: { PATH: process.env['PATH'] ?? '' } },
    PULL_MS_MAX, DOCUMENT_BYTES_MAX, pid => signalProcess(-pid, 'SIGKILL'),
  )
  for (const [n, name] of loaded.entries()) {
    const [, short] = /^localhost\/(.+)/.exec(name) ?? []
    if (short === undefined || !manifest.includes(`"${short}"`)) continue
    loaded[n] = fullTag(short)
    const { Id } = await images.inspect(name)
    // A service may use the name from an earlier `tapmesh image load`.
    if (!before.includes(name) && !manifest.includes(`"${name}"`)) {
      images.localTags.forget(name)
      await images.podman.run(['untag', Id, name])
    }
    await tagImage(images, Id, short)
  }
  return loaded
}

/** @returns the ID */
export async function importImage(images: Images, path: string,
  { changes, message, name }: ImageImport): Promise<string> {
  if (statSync(path).size === 0)
    throw new UsageError('cannot import the archive: it is empty; send a tar archive of a root file system')
  if (await isTruncated(path) && !await endsAfterEntry(path)) {
    throw new UsageError(`cannot import the archive: it ${TRUNCATED}`)
  }
  const options = [...changes.map(change => `--change=${change}`), `--message=${message || 'Imported from -'}`]
  const output = await images.podman.run(['import', '-q', ...options, '--', path], { isLong: true })
    .catch(explainFullDisk(images, 'import')).catch(explain('cannot import the archive'))
  const [id] = /[0-9a-f]{64}$/m.exec(output) ?? []
  if (id === undefined) throw new PodmanError(`podman reported no image ID: ${output}`, ['import'])
  images.onEvent('import', `sha256:${id}`)
  if (name !== undefined) await tagImage(images, id, name)
  return id
}

const isDiskFull = ({ message }: PodmanError): boolean => message.includes('no space left on device')

/** podman hides this cause in a list of the formats that the archive does not match. */
export function explainFullDisk({ podman }: Images, verb: string): (error: unknown) => never {
  return error => {
    if (!(error instanceof PodmanError) || !isDiskFull(error)) throw error
    throw new PodmanError(
      `cannot ${verb} the archive: no space left on device; free up space in ${podman.store}, or in podman's temporary `
        + `directory ${process.env['TMPDIR'] ?? '/var/tmp'}`,
      [verb],
    )
  }
}

/** For podman's failures that the client's input causes. */
export function explain(action: string): (error: unknown) => never {
  return error => {
    if (error instanceof ArchiveError) throw new UsageError(error.message)
    if (!(error instanceof PodmanError) || /no space left|not permitted|timed out/.test(error.message)) throw error
    const cause = error.message.includes('payload does not match')
      ? 'it is truncated or was not written by `docker save`; for a root file system, use `docker import`'
      : error.message.replace(/^Error: /, '')
    throw new UsageError(`${action}: ${cause}`)
  }
}
