// The panel beside the service map: the state of a box, or the cause of an edge's verdict with a trace.
import { useEffect, useRef, useState } from 'preact/hooks'
import type { ClusterFlowView } from '../../../client.ts'
import type { Allowance } from '../../map-allow.ts'
import { SELF, type View } from '../../model.ts'
import { CrashOutput, LogsCommand } from '../crash-output.tsx'
import { useTrace } from '../following.ts'
import { timeText } from '../format.ts'
import { Command } from '../marks.tsx'
import { TraceResult } from '../packet.tsx'
import { hrefOf } from '../route.ts'
import { ask } from '../stream.ts'
import { type Box, type Edge, hasFailed } from './graph.ts'
import { type MapProps, statusOf, Verdict } from './parts.tsx'
import { probeOf } from './probe.ts'
import { endsOf, nameOf, portText, rateText } from './words.ts'

type Props = MapProps & Readonly<{ view: View; token: string }>

const FLOWS_MAX = 5
/** Connections to trace if only some fail. */
const MIXED_COUNT = 6

export function Details(props: Props) {
  const { graph, linkTo, state: { select }, text } = props
  const box = graph.boxes.get(select)
  const edge = graph.edges.find(({ id }) => id === select)
  const panel = useRef<HTMLDivElement>(null)
  useEffect(() => {
    const opener = document.activeElement as HTMLElement | null
    panel.current!.focus({ preventScroll: true })
    return () => {
      if (document.activeElement?.matches('body, .map-details, .map-details *')) opener?.focus({ preventScroll: true })
    }
  }, [])
  return (
    <div class="map-details" ref={panel} role="region" aria-label={text.details} tabIndex={-1}>
      <a class="map-close" href={linkTo({ select: '' })} aria-label={text.close}>×</a>
      {box !== undefined ? <BoxDetails {...props} box={box} />
        : edge !== undefined ? <EdgeDetails {...props} edge={edge} /> : <p>{text.gone}</p>}
    </div>
  )
}

function BoxDetails({ box, ...props }: Props & { box: Box }) {
  const { graph, linkTo, text, words } = props
  const sides = ([[text.incoming, 'to', 'from'], [text.outgoing, 'from', 'to']] as const)
    .map(([title, near, far]) => ({ title, far, edges: graph.edges.filter(edge => edge[near] === box.id) }))
    .filter(({ edges }) => edges.length > 0)
  return (
    <>
      <h3>{nameOf(box, text)}</h3>
      <p class={box.isFailing ? 'bad' : 'soft'}>
        {[statusOf(box, props), ...box.service?.ports.map(words.port) ?? []].join(' · ')}
      </p>
      {faultsOf(box).length > 0 && (
        <div class="map-cause is-refused">
          <Faults {...props} box={box} />
        </div>
      )}
      <p class="map-actions">
        <a href={linkTo({ focus: box.id, select: '', problems: '' })}>{text.focus}</a>
        {box.service !== null && <a href={hrefOf('services', box.name)}>{text.openService}</a>}
      </p>
      {sides.length === 0 && <p class="soft">{text.idle}</p>}
      {sides.map(({ edges, far, title }) => (
        <div key={far}>
          <h4>{title}</h4>
          <ul class="map-peers">
            {edges.map(edge => (
              <li key={edge.id}>
                <a href={linkTo({ select: edge.id })}>
                  <span>
                    {nameOf(graph.boxes.get(edge[far])!, text)}{' '}
                    <small>{portText(edge, text)} · {rateText(edge.ratePerSecond)}</small>
                  </span>
                  <Verdict of={edge} text={text} />
                </a>
              </li>
            ))}
          </ul>
        </div>
      ))}
    </>
  )
}

function faultsOf({ problems, service }: Box): string[] {
  return [...new Set([...problems.map(({ detail }) => detail), ...service?.faults ?? []])].filter(Boolean)
}

function Faults({ box, token, view, words }: Props & { box: Box }) {
  const problem = box.problems.find(({ crashed }) => crashed !== undefined)
  return (
    <>
      {faultsOf(box).map(fault => <p key={fault}>{words.taskError(fault)}</p>)}
      {problem !== undefined && (view.about.get(SELF)!.mayChange ? <CrashOutput {...{ problem, token, words }} /> : (
        <p>
          {words.logsNeedToken} <LogsCommand service={box.name} words={words} />
        </p>
      ))}
    </>
  )
}

function EdgeDetails({ edge, ...props }: Props & { edge: Edge }) {
  const { graph, text, token, view, words } = props
  const trace = useTrace(token)
  const isMixed = hasFailed(edge) && !edge.flows.every(hasFailed)
  const ports = graph.boxes.get(edge.to)?.service?.ports.filter(({ hostIp = '' }) => view.floating.has(hostIp))
  const probe = probeOf(edge.flows[0]!, view.about.get(SELF)!.node, isMixed ? MIXED_COUNT : 1, ports)
  useEffect(() => {
    if (probe !== null) trace.start(probe)
  }, [edge.verdict])
  return (
    <>
      <h3>
        {endsOf(edge, graph, text)} <small>{portText(edge, text)}</small>
      </h3>
      {edge.flows.slice(0, FLOWS_MAX).map(flow => <Cause key={flow.id} {...props} edge={edge} flow={flow} />)}
      {edge.flows.length > FLOWS_MAX && <p class="soft">{words.more(edge.flows.length - FLOWS_MAX)}</p>}
      {probe !== null && (
        <div>
          <h4>
            {words.packet}{' '}
            <button class="quiet" onClick={() => trace.isWaiting ? trace.stop() : trace.start(probe)}>
              {trace.isWaiting ? words.stop : text.traceAgain}
            </button>
          </h4>
          <TraceResult trace={trace} view={view} words={words} />
        </div>
      )}
    </>
  )
}

function Cause({ edge, flow, ...props }: Props & { edge: Edge; flow: ClusterFlowView }) {
  const { graph, text } = props
  const [from, to] = [graph.boxes.get(edge.from)!, graph.boxes.get(edge.to)!]
  const replica = edge.flows.length > 1 ? flow.destination.task ?? flow.destination.address : null
  const facts = [[text.count, `${flow.count} · ${rateText(flow.ratePerSecond)}`], [text.network,
    flow.network ?? text.egress],
    [text.lastSeen, timeText(flow.lastSeen)]]
  return (
    <div class={`map-cause is-${flow.verdict}`}>
      <Verdict of={flow} text={text} />
      <p>{text.cause(flow, nameOf(from, text), replica ?? nameOf(to, text))}</p>
      {flow.hasNoBackend && faultsOf(to).map(fault => <p key={fault}>{props.words.taskError(fault)}</p>)}
      {hasFailed(flow) && flow.verdict !== 'denied' && to.service !== null && (
        <a href={hrefOf('services', to.name)}>{text.openService}</a>
      )}
      {flow.policies.length > 0 && <Policies {...props} flow={flow} />}
      <dl>
        {facts.map(([title, value]) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
    </div>
  )
}

function Policies({ flow, text, token, view, words }: Props & { flow: ClusterFlowView }) {
  const isDenied = flow.verdict === 'denied'
  // Only the name of a Kubernetes NetworkPolicy, NAMESPACE/NAME, has a slash.
  const object = flow.policies.find(name => name.includes('/'))
  const [allowance, setAllowance] = useState<Allowance | Error | null>(null)
  useEffect(() => {
    const gone = new AbortController()
    if (isDenied && object === undefined) {
      void ask('allow', token, gone.signal, { flow: flow.id }).then(response => response.json() as Promise<Allowance>)
        .catch((error: Error) => error).then(result => gone.signal.aborted || setAllowance(result))
    }
    return () => gone.abort()
  }, [isDenied, flow.policies.join(), view.policies])
  const advice = (intro: string, command: string) => (
    <p>
      {intro} <Command words={words} text={command} />
    </p>
  )
  return (
    <>
      <p>
        {isDenied ? text.deniedBy : text.auditedBy} {flow.policies.map((name, n) => (
          <span key={name}>
            {n > 0 && ', '}
            {view.policies.has(name) ? <a href={hrefOf('policies', name)}>{name}</a> : <b>{name}</b>}
          </span>
        ))}
      </p>
      {object !== undefined
        ? advice(text.editObject(object),
          `tapmesh policy suggest --format kubernetes${isDenied ? ' --denied' : ''} ${object}`)
        : !isDenied ? advice(text.suggest, 'tapmesh policy suggest')
        : allowance instanceof Error ? <p class="soft">{allowance.message}</p>
        : allowance !== null && (
          <>
            {allowance.command === null ? advice(text.suggest, 'tapmesh policy suggest --denied')
              : advice(text.allow, allowance.command)}
            {allowance.isByAddress && <p class="soft">{text.byAddress}</p>}
          </>
        )}
    </>
  )
}
