// The log driver and log options of a task. Output is always stored on the task's node in tapmesh's own format, so
// Docker's two file drivers differ only in their defaults, and "none" keeps no file.
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { printableLine } from '../../../base/text.ts'

export const LOG_FILE_BYTES_MIN = 1000
export const LOG_FILE_BYTES_MAX = 10 ** 12
export const LOG_FILES_MAX = 1000

/** Besides json-file, which is the default. */
export const LOG_DRIVERS = ['local', 'none'] as const
type LogDriver = typeof LOG_DRIVERS[number]

const KEYS = ['max-size', 'max-file']
const LOCAL_DEFAULTS = { 'max-size': '20m', 'max-file': '5' }
/** Docker's units are decimal here, also with "i". */
const SIZE = /^(\d{1,13}(?:\.\d{1,9})?) ?([kmgt]?)i?b?$/i

type Options = Readonly<Record<string, string>>
export type Logging = { logDriver?: LogDriver | undefined; logOptions?: Record<string, string> | undefined }
/** `bytesMax`: the size at which a file is rotated. What is absent has the node's default. */
export type LogLimits = Readonly<{ bytesMax?: number | undefined; filesMax?: number | undefined }>

export function noLogsError(kind: 'task' | 'service', name: string): ConflictError {
  return new ConflictError(`${kind} "${name}" has the log driver "none", so its output is not stored; to keep logs, `
    + `${kind === 'task' ? 'start it' : 'update it'} with --log-driver json-file`, { [kind]: name })
}

/** @returns NaN if it is not a size */
function bytesOf(size: string): number {
  const [, number, unit = ''] = SIZE.exec(size) ?? []
  return Math.round(Number(number) * 1000 ** (unit === '' ? 0 : 'kmgt'.indexOf(unit.toLowerCase()) + 1))
}

/** @returns null if the options are valid */
export function logOptionsProblem(options: Options): string | null {
  const { 'max-size': size, 'max-file': files } = options
  const unknown = Object.keys(options).find(key => !KEYS.includes(key))
  if (unknown !== undefined) return `log option "${unknown}" is not supported; use max-size or max-file`
  if (size !== undefined && !(bytesOf(size) >= LOG_FILE_BYTES_MIN && bytesOf(size) <= LOG_FILE_BYTES_MAX)) {
    return `max-size "${size}" is not a size from 1k to 1t; specify one such as 10m`
  }
  if (files !== undefined && !(/^\d{1,9}$/.test(files) && Number(files) >= 1 && Number(files) <= LOG_FILES_MAX)) {
    return `max-file "${files}" is not a number from 1 to ${LOG_FILES_MAX}; specify one such as 3`
  }
  return null
}

/** @throws UsageError */
export function checkLogging({ logDriver, logOptions = {} }: Logging): void {
  if (logDriver !== 'none' || Object.keys(logOptions).length === 0) return
  throw new UsageError('the log driver "none" has no options; to keep logs, also specify --log-driver json-file')
}

/** As in Docker, json-file with only max-size keeps one file. */
export function logLimitsOf({ logDriver, logOptions }: Logging): LogLimits {
  if (logDriver === 'none') return { filesMax: 0 }
  const { 'max-size': size, 'max-file': files }: Options = { ...logDriver === 'local' && LOCAL_DEFAULTS, ...logOptions }
  return { bytesMax: size === undefined ? undefined : bytesOf(size),
    filesMax: files !== undefined ? Number(files) : size === undefined ? undefined : 1 }
}

/**
 * Converts any driver and options of Docker to the fields of a request. Warnings name options but not their values,
 * which may be credentials.
 */
export function loggingOf(driver: string | undefined, options: Options = {}): { fields: Logging; warnings: string[] } {
  const { kept = [], ignored = [] } = Object.groupBy(Object.entries(options), ([key]) =>
    KEYS.includes(key) && driver !== 'none' ? 'kept' : 'ignored')
  const names = printableLine(ignored.map(([key]) => key).join(', '))
  const logDriver = LOG_DRIVERS.find(one => one === driver)
  if (logDriver === 'none') {
    return { fields: { logDriver }, warnings: names === '' ? [] : [`log driver "none" ignores the options ${names}`] }
  }
  const warning = driver && driver !== 'json-file' && logDriver === undefined
    ? `log driver "${driver}" is not supported and is ignored${names && `, with its options ${names}`}`
    : names && `only the log options max-size and max-file are supported, so these are ignored: ${names}`
  return {
    fields: { ...logDriver && { logDriver }, ...kept.length > 0 && { logOptions: Object.fromEntries(kept) } },
    warnings: warning === '' ? [] : [`${printableLine(warning)}; logs stay in local files on the task's node`],
  }
}
