// GET /events of the Docker Engine API.
import { systemClock } from '../../base/clock.ts'
import { UsageError } from '../../base/errors.ts'
import { settlesWithin } from '../../base/promises.ts'
import { repositoryOf } from '../../cluster/services/spec/image-names.ts'
import type { NodeEvent } from '../../daemon/diagnostics/events/event-log.ts'
import { type FilterTests, hasLabel, matches, parseFilters } from './filters.ts'
import type { Context, Route } from './route.ts'
import { write } from './streams.ts'
import { timeParameter } from './times.ts'

/** A client that is further behind is disconnected. */
export const EVENTS_BEHIND_MAX = 4096
/** A timer cannot wait for weeks, and the wall clock may be set meanwhile. */
const WAIT_MS_MAX = 60_000

const isActor = ({ attributes, id }: NodeEvent, value: string): boolean =>
  id.startsWith(value) || attributes['name']?.startsWith(value) === true

const FILTERS: FilterTests<NodeEvent> = {
  ...Object.fromEntries(['config', 'container', 'daemon', 'network', 'node', 'plugin', 'secret', 'service', 'volume']
    .map(type => [type, (event: NodeEvent, value: string) => event.type === type && isActor(event, value)])),
  // "health_status" also selects "health_status: healthy".
  event: ({ action }, value) => action === value || action.startsWith(`${value}: `),
  image: ({ attributes, id, type }, value) => (type === 'image' ? [id, attributes['name']] : [attributes['image']])
    .some(image => image !== undefined && [image, image.split('@')[0], repositoryOf(image)].includes(value)),
  label: ({ attributes, labels = {} }, value) => hasLabel(attributes, value) || hasLabel(labels, value),
  scope: ({ scope }, value) => scope === value,
  type: ({ type }, value) => type === value,
}

const timeNsOf = ({ timeMicros }: NodeEvent): bigint => BigInt(timeMicros) * 1000n

function eventLine(event: NodeEvent): string {
  const { action, attributes, id, labels, scope, timeMicros, type } = event
  const text = JSON.stringify({
    ...type === 'container' && { status: action, id, from: attributes['image'] },
    ...type === 'image' && { status: action, id },
    Type: type, Action: action, Actor: { ID: id, Attributes: { ...labels, ...attributes } }, scope,
    time: Math.floor(timeMicros / 1e6),
  })
  // Too large for a JavaScript number.
  return `${text.slice(0, -1)},"timeNano":${timeNsOf(event)}}\n`
}

async function sendEvents({ control, log, query, signal, stream }: Context): Promise<void> {
  // Docker accepts any filter here, and clients send some that it does not know.
  const filters = parseFilters(query, Object.keys(FILTERS), 'skip')
  const since = timeParameter(query, 'since')
  const until = timeParameter(query, 'until')
  if (since !== undefined && until !== undefined && since > until) throw new UsageError('"since" cannot be after "until"')
  const isWanted = (event: NodeEvent): boolean => timeNsOf(event) >= (since ?? 0n)
    && (until === undefined || timeNsOf(event) <= until) && matches(event, filters, FILTERS)
  const queue = since !== undefined || until !== undefined ? control.events.history().filter(isWanted) : []
  const untilMs = until === undefined ? Infinity : Number(until / 1_000_000n) + 1
  const response = stream('application/json')
  let wake = (): void => {}
  signal.addEventListener('abort', () => wake(), { once: true })
  const unsubscribe = control.events.subscribe(event => {
    if (response.destroyed || !isWanted(event)) return
    wake()
    if (queue.push(event) <= EVENTS_BEHIND_MAX) return
    log.warn({ limit: EVENTS_BEHIND_MAX }, 'disconnected a Docker API client that does not read its events')
    response.destroy()
  })
  try {
    for (;;) {
      while (queue.length > 0) await write(response, eventLine(queue.shift()!), signal)
      const leftMs = untilMs - systemClock.wallMs()
      if (signal.aborted || leftMs <= 0) return
      await settlesWithin(new Promise<void>(resolve => (wake = resolve)), Math.min(leftMs, WAIT_MS_MAX))
    }
  } finally {
    unsubscribe()
  }
}

export const EVENT_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/events', reads: true, summary: 'Stream events', handle: sendEvents },
]
