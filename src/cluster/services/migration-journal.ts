// What tapmesh knows of the services that `tapmesh migrate` has taken from a Swarm. It is a config, so that every manager
// has it, and no deploy to either system erases it.
import { gunzipSync, gzipSync } from 'node:zlib'
import { z } from 'zod'
import { ConflictError } from '../../base/errors.ts'

/** The only config whose content can be replaced. */
export const JOURNAL_CONFIG = 'tapmesh-migration'
const JOURNAL_BYTES_MAX = 128 << 20

/**
 * stopped: Swarm stops its tasks, and tapmesh has never had the service.
 * starting: its tasks have exited and its volumes are copied, so tapmesh may run it.
 * moved: it has run in tapmesh.
 * returning: a rollback has started, and tapmesh may still run it.
 * restoring: its tasks in tapmesh have exited, so Swarm may run it.
 */
export const migrationPhase = z.enum(['stopped', 'starting', 'moved', 'returning', 'restoring'])

const journalShape = z.object({
  /** Of Swarm's engine, on every node. */
  socket: z.string(),
  /** The IDs of the Swarm nodes that a rollback may have paused, and must make active again. */
  paused: z.array(z.string()),
  /** By name. Only the command reads the other fields. */
  services: z.record(z.string(), z.looseObject({ record: z.looseObject({ phase: migrationPhase }) })),
})
export type StoredJournal = z.output<typeof journalShape>

/** @returns the data of the config, in Base64 */
export const encodeJournal = (journal: StoredJournal): string => gzipSync(JSON.stringify(journal)).toString('base64')

function parseJournal(data: string): StoredJournal | null {
  try {
    const text = gunzipSync(Buffer.from(data, 'base64'), { maxOutputLength: JOURNAL_BYTES_MAX }).toString()
    return journalShape.parse(JSON.parse(text))
  } catch {
    return null
  }
}

/** Whether a new config replaces the one of its name. */
export const isJournal = (name: string, data: string): boolean => name === JOURNAL_CONFIG && parseJournal(data) !== null

/** @throws ConflictError */
export function decodeJournal(data: string): StoredJournal {
  const journal = parseJournal(data)
  if (journal !== null) return journal
  throw new ConflictError(
    `config ${JOURNAL_CONFIG} is not the journal of \`tapmesh migrate\`, which needs this name; `
      + `save its content, and run \`tapmesh config rm ${JOURNAL_CONFIG}\``,
  )
}
