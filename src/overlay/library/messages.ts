// What the program's thread (proxy.ts) and the control thread (control-thread.ts) send each other.
import type { MessagePort } from 'node:worker_threads'
import { TapmeshError } from '../../base/errors.ts'
import type { ErrorCode, OverlayError, OverlayEvent, OverlayOptions } from './types.ts'

/** Indices into `ThreadData.words`: notices that the program has not read, and two flags that it can block on. */
export const WORD_UNREAD = 0
export const WORD_HAS_COUNTERS = 1
export const WORD_HAS_ENDED = 2
export const WORDS = 3

/** Deeper than any option. */
const ARGUMENT_DEPTH_MAX = 4
/** An option can be a getter of a class, which `for … in` skips. options.ts is too large for the program's thread. */
const OPTION_NAMES = ['address', 'subnet', 'key', 'name', 'vni', 'vxlanPort', 'gossipPort', 'mtu',
  'failureDetectionMultiplier', 'staticPeers', 'onLog', 'timeoutMs', 'host', 'namespace', 'pid', 'path', 'existing',
  'interface', 'backends', 'scheduler']
const CODES: Readonly<Record<ErrorCode, true>> = { TM_USAGE: true, TM_ABSENT: true, TM_CONFLICT: true,
  TM_NOT_FOUND: true, TM_UNREACHABLE: true, TM_TIMEOUT: true, TM_LIMIT: true, TM_CLOSED: true, TM_KERNEL: true,
  TM_PLANE: true }

export type ThreadData = Readonly<
  { isTapmeshControl: true; words: Int32Array; countersPort: MessagePort; epoch: number }
>
export type Method = 'join' | 'attach' | 'detach' | 'setVip' | 'removeVip' | 'drain' | 'waitForEndpoint'
export type LogEntry = Parameters<NonNullable<OverlayOptions['onLog']>>[0]

export type Call =
  | Readonly<{ type: 'open'; options: unknown; hasLog: boolean }>
  | Readonly<{ type: 'method'; method: Method; args: unknown[] }>
  | Readonly<{ type: 'close' }>
export type ToThread = (Call & Readonly<{ id: number }>) | Readonly<{ type: 'counters' }> | Readonly<{ type: 'exit' }>

/** A message would lose the class and the properties of an Error. */
export type SentError = Readonly<{ message: string; stack: string | undefined; properties: Record<string, unknown> }>
export type Notice =
  | Exclude<OverlayEvent, { type: 'error' }>
  | Readonly<{ type: 'error'; error: SentError; isFatal: boolean }>
  | Readonly<{ type: 'log'; entry: LogEntry }>
export type Result = Readonly<{ type: 'result'; id: number; value?: unknown; error?: SentError }>
export type FromThread = Result | Readonly<{ type: 'notices'; notices: readonly Notice[] }>

/** @param fallback the code of an error that has none of the documented ones */
export function encodeError(thrown: unknown, fallback: ErrorCode): SentError {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown))
  const properties = copyArgument(error) as Record<string, unknown>
  if (!Object.hasOwn(CODES, String(properties.code))) properties.code = fallback
  return { message: error.message, stack: error.stack, properties }
}

export function decodeError({ message, properties, stack }: SentError): OverlayError {
  return Object.assign(new TapmeshError('', message), properties, { stack }) as OverlayError
}

/** A copy that a message can carry. A function or a symbol becomes null, which every option refuses. */
export function copyArgument(value: unknown, depth = 0): unknown {
  if (typeof value === 'function' || typeof value === 'symbol' || depth > ARGUMENT_DEPTH_MAX) return null
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return Uint8Array.from(value) // a Buffer would bring its whole pool
  if (Array.isArray(value)) return Array.from(value, item => copyArgument(item, depth + 1))
  const keys = new Set(OPTION_NAMES.filter(key => key in value))
  for (const key in value) keys.add(key)
  return Object.fromEntries(Array.from(keys, key => [key, copyArgument(Reflect.get(value, key), depth + 1)]))
}

/** What a notice is about. */
export function subjectOf(notice: Notice): string {
  switch (notice.type) {
    case 'peer':
      return `peer ${notice.peer.name}`
    case 'endpoint':
      return `endpoint ${notice.endpoint.address} ${notice.endpoint.host}`
    case 'vip':
      return `vip ${notice.vip.address}`
    case 'conflict':
      return `conflict ${notice.address} ${notice.loser}`
    case 'error':
      return `error ${notice.error.message}`
    case 'log':
      return 'log'
  }
}

export function closedError(call: string): TapmeshError {
  return new TapmeshError('TM_CLOSED', `${call}: the overlay is closed; call openOverlay() for a new one`)
}
