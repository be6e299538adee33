// Services and their tasks in the words of Docker's listings.
import { compareText } from '../../../base/text.ts'
import { hostLabel } from '../../../cluster/services/spec/port-claims.ts'
import { portRanges } from '../../../cluster/services/spec/port-ranges.ts'
import type { PublishedPort, ServiceView } from '../../client.ts'
import { cut } from '../../values/text.ts'

/** Docker cuts the reason of a failure to this many characters. */
const ERROR_LENGTH_MAX = 30

/** "2/2"; of a service whose tasks end also how many have done their work. */
export function replicasText({ running, wanted, completed, job, spec }: ServiceView): string {
  if (job !== undefined) return `${running}/${wanted - completed} (${completed}/${job.total} completed)`
  const isJob = spec.task.restart.condition !== 'any' && completed > 0
  return `${running}/${wanted}${isJob ? ` (${completed}/${wanted} completed)` : ''}`
}

/** Where Docker shows an image there is the program: it is what a task is made of here. */
export function imageText(command: readonly string[]): string {
  return command[0] ?? ''
}

/**
 * "*:8080->80/tcp"; neighbours are one range: "*:80-81->80-81/tcp".
 * A port of one family shows its address: "0.0.0.0:80->80/tcp", "[::]:80->80/tcp".
 * A port that an older release published keeps its text, which scripts may rely on.
 * @param host for a port on all addresses: "*:", or nothing
 */
export function portsText(ports: readonly PublishedPort[], host = '*:'): string {
  const sorted = ports.toSorted((a, b) => compareText(a.protocol, b.protocol) || a.published - b.published)
  return portRanges(sorted).map(({ first: { published, target, protocol, ...binding }, count }) =>
    `${hostLabel({ family: 'both', ...binding })}:${span(published, count)}->${span(target, count)}/${protocol}`
      .replace('*:', host)).join(', ')
}

export function stateWord(state: string): string {
  return state.slice(0, 1).toUpperCase() + state.slice(1)
}

/** In quotation marks, and cut as Docker cuts it unless it is to be `whole`. */
export function errorText(error: string, whole: boolean): string {
  return error === '' ? '' : `"${whole ? error : cut(error, ERROR_LENGTH_MAX)}"`
}

function span(first: number, length: number): string {
  return length === 1 ? String(first) : `${first}-${first + length - 1}`
}
