// The log driver and log options of a task. Output is always stored on the task's node in tapmesh's own format, so
// Docker's two file drivers differ only in their defaults.
import { printableLine } from '../../base/text.ts'

export const LOG_FILE_BYTES_MIN = 1000
export const LOG_FILE_BYTES_MAX = 10 ** 12
export const LOG_FILES_MAX = 1000

const KEYS = ['max-size', 'max-file']
const LOCAL_DEFAULTS = { 'max-size': '20m', 'max-file': '5' }
/** Docker's units are decimal here, also with "i". */
const SIZE = /^(\d{1,13}(?:\.\d{1,9})?) ?([kmgt]?)i?b?$/i

type Options = Readonly<Record<string, string>>
export type Logging = { logDriver?: 'local' | undefined; logOptions?: Record<string, string> | undefined }
/** `bytesMax`: the size at which a file is rotated. What is absent has the node's default. */
export type LogLimits = Readonly<{ bytesMax?: number | undefined; filesMax?: number | undefined }>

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

/** As in Docker, json-file with only max-size keeps one file. */
export function logLimitsOf({ logDriver, logOptions }: Logging): LogLimits {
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
    KEYS.includes(key) ? 'kept' : 'ignored')
  const names = ignored.map(([key]) => key).join(', ')
  const warning = driver && driver !== 'json-file' && driver !== 'local'
    ? `log driver "${driver}" is not supported and is ignored${names && `, with its options ${names}`}`
    : names && `only the log options max-size and max-file are supported, so these are ignored: ${names}`
  return {
    fields: { ...driver === 'local' && { logDriver: driver }, ...kept.length > 0 && { logOptions: Object.fromEntries(kept) } },
    warnings: warning === '' ? [] : [`${printableLine(warning)}; logs stay in local files on the task's node`],
  }
}
