// Formats what `trace --verbose` adds to a step: its headers, outermost first, and the table rows that decided.
import { fdbOrigin, fdbTarget, FIELD_NAMES, hasFrame, headerName, lacksOuterHeaders, markText,
  SCHEDULER_NAMES } from '../../../daemon/diagnostics/trace/labels.ts'
import type { TraceBalancerView, TraceFieldView, TraceHeaderView } from '../../../daemon/diagnostics/trace/views.ts'
import type { TraceStepView } from '../../client.ts'

/** The width of a marker and a name. */
export const LABEL_COLUMNS = 14

const line = (marker: string, name: string, text: string): string => `${marker} ${name}`.padEnd(LABEL_COLUMNS) + text

export function detailLines(step: TraceStepView): string[] {
  const { balancer, copies, fdb, generation, headers, octets, vni } = step
  if (headers === undefined) return [`  ${summaryText(step)}`]
  const frame = `${octets} bytes, VNI ${vni}, generation ${generation}${copies > 1 ? `, ${copies} copies` : ''}`
  const removed = headers.filter(({ change }) => change === 'removed')
  return [
    ...lacksOuterHeaders(step) ? [line(' ', 'outer', 'IP and UDP headers not recorded')] : [],
    ...removed.length > 0 ? [`- ${removed.map(headerName).join(', ')}`] : [],
    ...headers.filter(one => !removed.includes(one)).map(headerLine),
    ...hasFrame(step) ? [line(' ', 'frame', frame)] : [],
    ...balancer ? balancerLines(balancer) : [],
    ...fdb ? [line(' ', 'FDB', `${fdb.mac} → ${fdbTarget(fdb)}, ${fdbOrigin(fdb)} entry`)] : [],
  ]
}

function headerLine(header: TraceHeaderView): string {
  const { change, fields, isEncrypted } = header
  const valueOf = ({ previous, value }: TraceFieldView): string =>
    previous === undefined ? value : `${value} (was ${previous})`
  const ends = fields[0]?.name === 'source' ? fields.slice(0, 2) : []
  const parts = [
    ...ends.length > 0 ? [ends.map(valueOf).join(' > ')] : [],
    ...fields.slice(ends.length).map(field => `${FIELD_NAMES[field.name] ?? field.name} ${valueOf(field)}`),
    ...isEncrypted ? ['payload encrypted'] : [],
  ]
  const marker = change === 'added' ? '+' : fields.some(({ previous }) => previous !== undefined) ? '*' : ' '
  return line(marker, headerName(header), parts.join(', '))
}

function balancerLines({ choice, mark, service }: TraceBalancerView): string[] {
  const row = `mark ${markText(mark)} (${service})`
  if (choice === undefined) return [line(' ', 'balancer', `${row}, existing connection`)]
  const { backends, position, positions, scheduler } = choice
  return [
    line(' ', 'balancer', `${row}, ${SCHEDULER_NAMES[scheduler]} chose #${position} of ${positions}`),
    line(' ', 'backends',
      backends.map(one => `#${one.position} ${one.address}${one.task === null ? '' : ` (${one.task})`}`).join(', ')),
  ]
}

/** For a daemon of release 0.3.0, which reports no headers. */
function summaryText(step: TraceStepView): string {
  const { copies, from, fromMac, generation, octets, to, toMac, vni, vtep, what } = step
  const out = what === 'to-tunnel' || what === 'to-task'
  return [
    `${from} > ${to}`, `${fromMac} > ${toMac}`, `${octets} bytes`, `VNI ${vni}`, `generation ${generation}`,
    ...vtep === null ? [] : [`VTEP ${vtep}`],
    ...out ? [`${fdbOrigin(step)} FDB entry`] : [],
    ...copies > 1 ? [`${copies} copies`] : [],
  ].join(', ')
}
