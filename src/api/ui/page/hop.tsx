// One hop of a trace: the packet as nested headers, with the changes marked, and the table rows that decided.
import { fdbOrigin, fdbTarget, hasFrame, lacksOuterHeaders,
  markText } from '../../../daemon/diagnostics/trace/labels.ts'
import type { TraceBalancerView, TraceFieldView, TraceHeaderView } from '../../../daemon/diagnostics/trace/views.ts'
import type { TraceStepView } from '../../client.ts'
import type { Words } from './words.ts'

type Text = Words['hop']
type HopProps = { steps: readonly TraceStepView[]; index: number; select: (index: number) => void; text: Text }

/** The hop to show first: a drop, or else the first one that changed the packet. */
export function notableHop(steps: readonly TraceStepView[]): number {
  const drop = steps.findIndex(({ what }) => what === 'dropped')
  const isChanged = ({ change, fields }: TraceHeaderView): boolean =>
    change !== undefined || fields.some(({ previous }) => previous !== undefined)
  return drop >= 0 ? drop : Math.max(0, steps.findIndex(({ headers }) => headers?.some(isChanged)))
}

export function Hop({ index, select, steps, text }: HopProps) {
  const step = steps[index]!
  const { balancer, copies, fdb, generation, headers = [], node, octets, vni } = step
  const move = (by: number) => () => select((index + by + steps.length) % steps.length)
  return (
    <div class="hop-view" data-hop={index + 1}>
      <div class="hop-title">
        <h4 aria-live="polite">{text.title(index + 1, node)}</h4>
        <button aria-label={text.previous} onClick={move(-1)}>←</button>
        <button aria-label={text.next} onClick={move(1)}>→</button>
      </div>
      <div class="hop-packet">
        {lacksOuterHeaders(step) && <p class="soft">{text.noOuterHeaders}</p>}
        <Headers headers={headers} text={text} />
        {headers.length === 0 && <p class="soft">{text.noHeaders}</p>}
        {hasFrame(step) && <small>{text.frame(octets, vni, generation, copies)}</small>}
      </div>
      <div class="hop-tables">
        {balancer && <Balancer balancer={balancer} text={text} />}
        {fdb && (
          <div data-table="fdb">
            <h5>{text.fdb(fdbOrigin(fdb))}</h5>
            <p class="entry used">
              <code>{fdb.mac} →</code> <code>{fdbTarget(fdb, text.localPort)}</code>
            </p>
          </div>
        )}
      </div>
    </div>
  )
}

/** The first header, around all others. */
function Headers({ headers: [header, ...inner], text }: { headers: readonly TraceHeaderView[]; text: Text }) {
  if (header === undefined) return null
  const { change, fields, isEncrypted, isOuter, protocol } = header
  const labels: Record<TraceFieldView['name'], string> = { ...text.fields,
    ...(protocol === 'TCP' || protocol === 'UDP') && text.ports }
  return (
    <div class="layer" data-protocol={protocol} data-outer={isOuter} data-change={change}>
      <p>
        <b>{text.header(header)}</b> {change && <mark>{text.changes[change]}</mark>}{' '}
        {isEncrypted && <small>{text.encrypted}</small>}
      </p>
      <dl>
        {fields.map(({ name, previous, value }) => (
          <div key={name} data-field={name} class={previous === undefined ? '' : 'changed'}>
            <dt>{labels[name] ?? name}</dt>
            <dd>
              <code>{value}</code>
            </dd>
            {previous !== undefined && (
              <dd>
                <small>
                  {text.was} <del>{previous}</del>
                </small>
              </dd>
            )}
          </div>
        ))}
      </dl>
      <Headers headers={inner} text={text} />
    </div>
  )
}

function Balancer({ balancer: { choice, mark, service }, text }: { balancer: TraceBalancerView; text: Text }) {
  return (
    <div data-table="balancer">
      <h5>{text.balancer(markText(mark), service)}</h5>
      <p class="soft">
        {choice ? text.choice(text.schedulers[choice.scheduler], choice.position, choice.positions) : text.existing}
      </p>
      {choice?.backends.map(({ address, position, task }) => (
        <p key={position} class={position === choice.position ? 'entry used' : 'entry'}>
          <span>#{position}</span> <code>{address}</code> <span>{task}</span>{' '}
          {position === choice.position && <b>{text.chosen}</b>}
        </p>
      ))}
    </div>
  )
}
