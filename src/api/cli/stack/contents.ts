// Versions of the secrets and configs of a stack. Their content never changes, so a changed file becomes a new object,
// "shop_conf.v2", and the services that use it are updated. Versions are counted, not hashed: the name of a secret must
// not help to guess its content.
import { ConflictError } from '../../../base/errors.ts'
import { CONTENT_NAME_MAX, type ContentKind } from '../../../cluster/secrets/limits.ts'
import type { Client, ContentCreate, SecretView, ServiceView } from '../../client.ts'
import { type NamedService, type PlannedContent, STACK_LABEL } from './file/plan.ts'

/** On later versions: the name of the first one. */
const VERSION_LABEL = 'tapmesh.stack.version-of'

export type Contents = Readonly<Record<ContentKind, readonly SecretView[]>>

export type ContentVersion = Readonly<{
  planned: PlannedContent
  /** The version that has the content of the file. */
  body: ContentCreate
  /** null: it has to be created */
  existing: SecretView | null
  /** The other versions. */
  older: readonly SecretView[]
}>

export function createContent(client: Client, kind: ContentKind, body: ContentCreate): Promise<SecretView> {
  return kind === 'secret' ? client.createSecret(body) : client.createConfig(body)
}

export function removeContent(client: Client, kind: ContentKind, id: string): Promise<unknown> {
  return kind === 'secret' ? client.removeSecret(id) : client.removeConfig(id)
}

/** Changes nothing. @throws ConflictError if the name belongs to a different object that is not of this stack */
export async function versionOf(client: Client, stack: string, planned: PlannedContent, all: Contents,
): Promise<ContentVersion> {
  const { body, kind, place } = planned
  const versions = all[kind].filter(({ labels, name }) =>
    name === body.name || (labels[VERSION_LABEL] === body.name && labels[STACK_LABEL] === stack))
  for (const existing of versions) {
    const same = { ...body, name: existing.name }
    if (await hasContent(client, kind, same)) {
      return { planned, body: same, existing, older: versions.filter(one => one !== existing) }
    }
  }
  if (versions.length === 0) return { planned, body, existing: null, older: [] }
  if (versions.some(({ labels }) => labels[STACK_LABEL] !== stack)) {
    throw new ConflictError(`${place}: ${kind} "${body.name}" already exists with different content and is not part `
      + `of stack "${stack}"; choose another name, or declare it external`)
  }
  const taken = new Set(all[kind].map(({ name }) => name))
  let number = Math.max(...versions.map(({ name }) => name === body.name ? 1 : Number(/\d{1,9}$/.exec(name)?.[0] ?? 1)))
  let name: string
  do name = `${body.name.slice(0, CONTENT_NAME_MAX - `.v${++number}`.length)}.v${number}`
  while (taken.has(name))
  return { planned, body: { ...body, name, labels: { ...body.labels, [VERSION_LABEL]: body.name } }, existing: null,
    older: versions }
}

/** With `keep`, the daemon compares the content with that of the existing object, and writes nothing. */
async function hasContent(client: Client, kind: ContentKind, body: ContentCreate): Promise<boolean> {
  try {
    await createContent(client, kind, { ...body, keep: true })
    return true
  } catch (error) {
    if (error instanceof ConflictError) return false
    throw error
  }
}

/** The service with the current version of each of its secrets and configs. */
export function withVersions(service: NamedService, versions: readonly ContentVersion[]): NamedService {
  const filesOf = (kind: ContentKind): NamedService['secrets'] => service[`${kind}s`]?.map(file => ({ ...file,
    name: versions.find(({ planned }) => planned.kind === kind && planned.body.name === file.name)?.body.name
      ?? file.name }))
  return { ...service, secrets: filesOf('secret'), configs: filesOf('config') }
}

/**
 * The versions that a new one makes unnecessary: those that no service uses or can roll back to.
 * @param services as they were before the deploy
 */
export function obsoleteOf({ existing, older, planned: { body, isNamed, kind } }: ContentVersion,
  services: readonly ServiceView[]): SecretView[] {
  if (existing !== null || older.length === 0) return []
  const used = new Set(services
    .flatMap(({ previous, spec }) => [...spec[`${kind}s`] ?? [], ...previous?.[`${kind}s`] ?? []])
    .map(({ name }) => name))
  return older.filter(({ name }) => !used.has(name) && !(isNamed && name === body.name))
}

/** Whether an existing version has other labels than the file specifies. */
export function hasOtherLabels({ body, existing }: ContentVersion): boolean {
  return existing !== null && Object.entries(body.labels ?? {})
    .some(([key, value]) => key !== STACK_LABEL && existing.labels[key] !== value)
}
