// The API operations on secrets and configs, which consist of rows that all nodes read, and content that the keeper
// has.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError, LimitError, UsageError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { MultiMap } from '../../../base/multi-map.ts'
import { contentId } from '../../../cluster/secrets/content-id.ts'
import {
  CONTENT_NAME_MAX, CONTENT_OCTETS_MAX, type ContentKind, CONTENTS_MAX,
} from '../../../cluster/secrets/limits.ts'
import { CONTENT_NAME, contentRow, type ContentRow } from '../../../cluster/secrets/rows.ts'
import { checkContentTemplate } from '../../../cluster/secrets/templating.ts'
import { previousKey } from '../../../cluster/services/rows.ts'
import { VALUE_OCTETS_MAX } from '../../../cluster/tables/rows.ts'
import type { Plan } from '../../../cluster/tables/plan.ts'
import type { Needs } from '../../network/parts.ts'
import { requireFeature } from '../../store/records/facts.ts'
import { type ClusterLink, notInCluster } from '../../store/records/link.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import { firstVersionIn, retireVersion } from '../../store/records/versions.ts'
import type { SecretKeeper } from './keeper.ts'
import type { ConfigView, SecretInput, SecretUpdate, SecretView } from './views.ts'

/** How long `create` waits for a second manager to have a copy. */
export const COPY_WAIT_MS = 3000

type Parts = Needs<'log' | 'clock' | 'state'> & Readonly<{
  keeperOf: (link: ClusterLink) => Pick<SecretKeeper, 'content' | 'digestOf' | 'drop' | 'isCopied' | 'put' | 'retain'>
}>

type Named = ContentRow & Readonly<{ id: string }>

export class Secrets {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  list(kind: ContentKind): SecretView[] {
    const link = this.#needed()
    const users = usersByName(link, kind)
    return namedOf(link, kind).map(one => viewOf(link, kind, one, users))
  }

  get(kind: ContentKind, which: string): SecretView {
    const link = this.#needed()
    return viewOf(link, kind, findNamed(kind, namedOf(link, kind), which))
  }

  /** A config with its content. A secret's content is never shown. */
  async config(which: string): Promise<ConfigView> {
    const link = this.#managing('read config data')
    const view = this.get('config', which)
    const content = await this.#parts.keeperOf(link).content('config', view.name)
    return { ...view, data: Buffer.from(content).toString('base64') }
  }

  /** @throws ConflictError if the name is taken, on a worker, or outside a cluster; LimitError */
  async create(kind: ContentKind, input: SecretInput): Promise<SecretView> {
    const { content, keep = false, labels, name, replace = false, templateDriver } = input
    const link = this.#managing(`create ${kind}s`)
    const { clock, keeperOf, log } = this.#parts
    checkInput(kind, name, content)
    const id = contentId(kind, name)
    let copied: Promise<boolean> | null = null
    const unstored = { writes: [], result: () => null }
    const plan: Plan<SecretView | null> = () => {
      const known = namedOf(link, kind)
      const before = known.find(one => one.name === name)
      if (keep && before?.digest === keeperOf(link).digestOf(kind, name, content)
        && before.templateDriver === templateDriver) return { writes: [], result: () => viewOf(link, kind, before) }
      if (before !== undefined && !replace) {
        throw new ConflictError(`${kind} "${name}" already exists and cannot be changed; create one `
          + 'with another name and update the services to use it', { name })
      }
      if (before === undefined && known.length >= CONTENTS_MAX) {
        throw new LimitError(`limit of ${CONTENTS_MAX} ${kind}s reached; run \`tapmesh ${kind} rm\` to remove some`)
      }
      if (templateDriver !== undefined) {
        checkContentTemplate({ kind, name, content })
        requireFeature(link.records, 'templates', `the template driver of ${kind} "${name}"`)
      }
      link.checkDisk() // before the content is stored
      const version = Math.max(firstVersionIn(link.records, kind), before === undefined ? 1 : (before.version ?? 1) + 1)
      const row = { name, octets: content.length, labels, templateDriver, createdAt: clock.wallMs(),
        ...version > 1 && { version } }
      checkRow(kind, row)
      const digest = keeperOf(link).digestOf(kind, name, content)
      if (input.dryRun === true) return { writes: [], result: () => viewOf(link, kind, { ...row, digest, id }) }
      if (!keeperOf(link).retain(kind, name, digest)) return unstored
      return { writes: [{ table: kind, key: id, value: encodeRow({ ...row, digest }) }], result: () => {
        if (link.managers().length > 1) copied = keeperOf(link).isCopied(kind, name, digest, COPY_WAIT_MS)
        log.info({ kind, name, id }, 'secret or config created')
        return viewOf(link, kind, { ...row, digest, id })
      } }
    }
    const lacksContent = (): boolean => {
      try {
        return plan() === unstored
      } catch {
        return false // the rows may be outdated, so change() decides
      }
    }
    // The content must be on disk before its row, and a plan cannot wait for that.
    let view = lacksContent() ? null : await link.change(plan)
    while (view === null) {
      link.checkManager(`create ${kind}s`)
      await keeperOf(link).put(kind, name, content)
      view = await link.change(plan)
    }
    if (input.dryRun === true) return view
    await link.replicateContents()
    if (copied !== null && !await copied) {
      log.warn({ kind, name }, 'secret or config not yet replicated to another manager')
    }
    return view
  }

  /** Replaces the labels. @throws ConflictError for a stale version; UsageError for other content */
  async update(kind: ContentKind, which: string, { content, labels, version }: SecretUpdate): Promise<SecretView> {
    const link = this.#managing(`update ${kind}s`)
    const { clock, keeperOf } = this.#parts
    return link.change(() => {
      const before = findNamed(kind, namedOf(link, kind), which)
      const { id, name, version: current = 1 } = before
      if (version !== current) {
        throw new ConflictError(`update out of sequence: ${kind} "${name}" is at version ${current}, not ${version}; `
          + 'inspect it again and retry', { name, version: current })
      }
      if (content !== undefined && keeperOf(link).digestOf(kind, name, content) !== before.digest) {
        throw new UsageError(`the data of ${kind} "${name}" cannot be changed: only updates to Labels are allowed; `
          + 'create one with another name and update the services to use it', { name })
      }
      if (isDeepStrictEqual(labels, before.labels)) return { writes: [], result: () => viewOf(link, kind, before) }
      const row = { ...contentRow.parse(before), labels, version: current + 1, updatedAt: clock.wallMs() }
      checkRow(kind, row)
      return { writes: [{ table: kind, key: id, value: encodeRow(row) }], result: () => viewOf(link, kind, { ...row, id }) }
    })
  }

  /** @throws ConflictError that names the services that use it */
  async remove(kind: ContentKind, which: string): Promise<void> {
    const link = this.#managing(`remove ${kind}s`)
    return link.change(() => {
      const { id, name, services } = this.get(kind, which)
      if (services.length > 0) {
        const [first] = services
        throw new ConflictError(`${kind} "${name}" is in use by ${services.length === 1 ? 'service' : 'services'} `
          + `${services.join(', ')}; run \`tapmesh service update --${kind}-rm ${name} ${first}\` first`,
        { name })
      }
      const retired = retireVersion(link.records, kind, link.records.contents[kind].get(id)?.version)
      return { writes: [{ table: kind, key: id, value: null }, ...retired], result: () => {
        if (!link.records.contents[kind].has(id)) this.#parts.keeperOf(link).drop(kind, name)
        this.#parts.log.info({ kind, name, id }, 'secret or config removed')
      } }
    }, { isRemoval: true })
  }

  #needed(): ClusterLink {
    const { link } = this.#parts.state
    if (link === null) throw notInCluster()
    return link
  }

  #managing(what: string): ClusterLink {
    const link = this.#needed()
    link.checkManager(what)
    return link
  }
}

function namedOf({ records }: ClusterLink, kind: ContentKind): Named[] {
  return [...records.contents[kind]].map(([id, row]) => ({ ...row, id }))
    .sort((a, b) => a.name < b.name ? -1 : 1)
}

function viewOf(link: ClusterLink, kind: ContentKind, row: Named, users = usersByName(link, kind)): SecretView {
  const { createdAt, id, labels, name, octets, templateDriver, updatedAt, version } = row
  return { id, name, labels, octets, createdAt: new Date(createdAt).toISOString(),
    ...updatedAt !== undefined && { updatedAt: new Date(updatedAt).toISOString() },
    ...version !== undefined && { version },
    ...templateDriver && { templateDriver },
    services: users.get(name).toSorted() }
}

/** While an update is in progress, the service may roll back, so its previous spec counts too. */
function usersByName({ records }: ClusterLink, kind: ContentKind): MultiMap<string, string> {
  const users = new MultiMap<string, string>()
  for (const [id, { spec }] of records.services) {
    if (id.includes('/')) continue
    const state = records.rollouts.get(id)?.state ?? 'completed'
    const isOver = state === 'completed' || state === 'rollback_completed'
    const before = isOver ? undefined : records.services.get(previousKey(id))?.spec
    for (const one of [spec, before]) {
      for (const { name } of one?.task[`${kind}s`] ?? []) users.toggle(name, spec.name, true)
    }
  }
  return users
}

function checkInput(kind: ContentKind, name: string, content: Uint8Array): void {
  if (!CONTENT_NAME.test(name)) {
    throw new UsageError(`invalid ${kind} name "${name}": use 1 to ${CONTENT_NAME_MAX} letters, digits, "-", `
      + '"_" and ".", starting and ending with a letter or digit', { name })
  }
  const most = CONTENT_OCTETS_MAX[kind]
  if (content.length === 0) throw new UsageError(`${kind} "${name}" is empty`, { name })
  if (content.length > most) {
    throw new LimitError(`${kind} "${name}" is too large: ${content.length} bytes (maximum ${most})`, { name })
  }
}

/** @throws LimitError if its labels are too long */
function checkRow(kind: ContentKind, row: Omit<ContentRow, 'digest'>): void {
  const { length } = encodeRow({ ...row, digest: '0'.repeat(64) })
  if (length <= VALUE_OCTETS_MAX) return
  throw new LimitError(`metadata of ${kind} "${row.name}" is too large: ${length} bytes `
    + `(maximum ${VALUE_OCTETS_MAX}); shorten its labels`, { name: row.name })
}
