// The trace view: three example paths, a form, and the path of each traced packet.
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { View } from '../model.ts'
import type { TraceView } from '../../client.ts'
import { commandOf, type Form, hasPort, type PacketState, type TraceState } from './following.ts'
import { compareNames, microsText } from './format.ts'
import { Hop, notableHop } from './hop.tsx'
import { Command, nodeColour } from './marks.tsx'
import { stepPlaces } from './places.ts'
import { namesOf, type Names } from './names.ts'
import { WayCards } from './way-cards.tsx'
import { useSize } from './size.ts'
import type { Words } from './words.ts'

type Parts = { packet: PacketState; view: View; words: Words }

export function Packet({ packet, view, words }: Parts) {
  const names = useMemo(() => namesOf(view), [view.tasks, view.services, view.nodes, view.networks])
  const ways = useMemo(() => <WayCards view={view} words={words} packet={packet} />,
    [view.tasks, view.services, view.nodes, view.networks, view.about, words, packet.form])
  const sender = names.senderOf(packet.form.from, packet.form.to)
  const section = useRef<HTMLElement>(null)
  useEffect(() => {
    if (packet.isWaiting) section.current!.scrollIntoView({ block: 'nearest' })
  }, [packet.isWaiting])
  return <section class="wide packet" ref={section} aria-labelledby="packet">
    <h2 id="packet">{words.packet}</h2>
    {ways}
    <TraceForm packet={packet} view={view} words={words} names={names} />
    <TraceResult trace={packet} view={view} words={words}>
      {packet.isSent === false && <>{words.sendOne(sender.node)}{' '}<Command words={words}
        text={commandOf(packet.form, sender.name, names.addressOf(packet.form.to, sender.label))} /></>}
    </TraceResult>
  </section>
}

/** @param children advice while the trace waits */
export function TraceResult({ children, trace, view, words }:
  { trace: TraceState; view: View; words: Words; children?: preact.ComponentChildren }) {
  const names = useMemo(() => namesOf(view), [view.tasks, view.services, view.nodes, view.networks])
  const traced = trace.traced[trace.shown] ?? trace.simulated
  return <>
    <div aria-live="polite">
      {trace.error !== '' && <p class="bad" role="alert">{trace.error}</p>}
      {trace.isWaiting && <p class="waits">{trace.isSent === true ? words.sentOne : words.waits(trace.waiting)} {children}</p>}
      {trace.hints.map(hint => <p key={hint} class="soft">{hint}</p>)}
    </div>
    {trace.traced.length > 1 && <div class="traced" role="group" aria-label={words.traced}>{trace.traced.map((one, n) =>
      <button key={one.startedAt} aria-pressed={n === trace.shown} class={isBad(one) ? 'bad' : ''} onClick={() => trace.show(n)}>
        {words.verdict(one, microsText(one.micros ?? 0))}</button>)}</div>}
    {traced !== null && <Way traced={traced} view={view} words={words} names={names}
      onSelect={() => trace.show(trace.shown)} />}
  </>
}

const isBad = ({ verdict }: TraceView): boolean => verdict === 'dropped' || verdict === 'lost'

/** The most names that a list offers; others can be typed. */
const OFFERED_MAX = 500

function TraceForm({ names, packet, view, words }: Parts & { names: Names }) {
  const { change, follow, form, isWaiting, stop } = packet
  const tasks = useMemo(() => [...view.tasks.values()].map(({ label }) => label).sort(compareNames).slice(0, OFFERED_MAX)
    .map(label => <option key={label} value={label} />), [view.tasks])
  const services = useMemo(() => names.services.map(name => <option key={name} value={name} />), [names])
  return <form class="trace" onSubmit={event => {
    event.preventDefault()
    if (isWaiting) stop()
    else follow()
  }}>
    <p class="soft">{words.pick}</p>
    <datalist id="senders">{tasks}</datalist>
    <datalist id="receivers">{services}{tasks}</datalist>
    <label>{words.from}<input list="senders" placeholder={words.fromAnybody} value={form.from}
      onInput={event => change({ from: event.currentTarget.value })} /></label>
    <label>{words.to}<input list="receivers" required value={form.to}
      onInput={event => change({ to: event.currentTarget.value })} /></label>
    <label>{words.protocol}<select value={form.protocol}
      onChange={event => change({ protocol: event.currentTarget.value as Form['protocol'] })}>
      <option value="any">{words.fromAnybody}</option>
      <option value="icmp">{words.ping}</option><option value="tcp">TCP</option><option value="udp">UDP</option></select></label>
    {hasPort(form.protocol) && <label>{words.destinationPort}<input class="port" inputmode="numeric" pattern="\d{1,5}"
      value={form.port} onInput={event => change({ port: event.currentTarget.value })} /></label>}
    <button class="main">{isWaiting ? words.stop : words.follow}</button>
  </form>
}

const LANE = 62, LEFT = 84, RIGHT = 26, TOP = 30, DOT = 11, DOTS_APART = 30
/** Time labels closer than this would overlap, so they appear only in the list. */
const TEXT_APART = 52

/** A lane for each node, time to the right; the same as a list; and the headers at the selected hop. */
function Way({ names, onSelect, traced, view, words }:
  { traced: TraceView; view: View; words: Words; names: Names; onSelect: () => void }) {
  const { clocks, command, commandNode, lookAt, micros, steps } = traced
  const nodes = [...new Set(steps.map(({ node }) => node))]
  const times = steps.map((step, n) => step.micros ?? steps[n - 1]?.micros ?? n)
  const [box, { width }] = useSize<HTMLDivElement>()
  const places = stepPlaces(times, width - LEFT - RIGHT, DOTS_APART).map(place => place + LEFT)
  const y = (node: string): number => TOP + LANE * nodes.indexOf(node)
  // Above the first lane and below the last, no line passes.
  const timeY = (node: string): number => y(node) + (nodes.length > 1 && node === nodes.at(-1) ? 26 : -17)
  const isStepBad = (n: number): boolean => steps[n]!.what === 'dropped' || steps[n]!.what === 'missing'
  const colour = (n: number): string => isStepBad(n) ? 'var(--bad)' : nodeColour(view.nodes, steps[n]!.node)
  const bound = Math.max(0, ...clocks.map(({ boundMicros }) => boundMicros ?? 0))
  const [picked, setPicked] = useState<{ traced: TraceView; index: number } | null>(null)
  const selected = picked?.traced === traced ? picked.index : notableHop(steps)
  const select = (index: number): void => {
    setPicked({ traced, index })
    onSelect()
  }
  // On a phone, the headers move to below the selected hop. If both do not fit, the hop stays visible.
  useLayoutEffect(() => {
    if (picked === null) return
    for (const part of ['.hop-view', 'li [aria-pressed=true]']) {
      box.current?.parentElement?.querySelector(part)?.scrollIntoView({ block: 'nearest' })
    }
  }, [picked])
  let textEnd = -Infinity
  const isSimulated = traced.startedAt === null
  return <div class="way" data-simulated={isSimulated}>
    {isSimulated && <p class="soft">{words.simulated}</p>}
    <h3 class={isBad(traced) ? 'bad' : ''}>{words.verdict(traced, microsText(micros ?? 0))}</h3>
    {command !== undefined ? <p>{words.nextStep(commandNode)} <Command words={words} text={command} /></p>
      : lookAt !== null && <p>{words.nextStep()} {lookAt}</p>}
    <div ref={box} aria-hidden="true">{width > 0 && <svg width={width} height={TOP + LANE * (nodes.length - 1) + 32}>
      {nodes.map(node => <g key={node}><line class="lane" x1={LEFT - 8} x2={width} y1={y(node)} y2={y(node)} />
        <text class="name" x="0" y={y(node) + 4}>{node}</text></g>)}
      {steps.slice(1).map((step, n) => <line key={n} class={isStepBad(n + 1) ? 'hop bad' : 'hop'}
        x1={places[n]} y1={y(steps[n]!.node)} x2={places[n + 1]} y2={y(step.node)} />)}
      {steps.map((step, n) => {
        const hasText = step.micros !== null && places[n]! - textEnd >= TEXT_APART
        if (hasText) textEnd = places[n]!
        return <g key={n} class={n === selected ? 'dot selected' : 'dot'} onClick={() => select(n)}>
          <circle cx={places[n]} cy={y(step.node)} r={DOT} fill={colour(n)} />
          <text class="number" x={places[n]} y={y(step.node) + 4} text-anchor="middle">{n + 1}</text>
          {hasText && <text class="time" x={places[n]} y={timeY(step.node)} text-anchor="middle">{
            microsText(step.micros!)}</text>}</g>
      })}
    </svg>}</div>
    <ol>{steps.map((step, n) => <li key={n} class={isStepBad(n) ? 'bad' : ''} data-later={n > selected}>
      <button aria-pressed={n === selected} onClick={() => select(n)}><i style={{ background: colour(n) }} aria-hidden="true">{n + 1}</i>
      <span class="time">{step.micros === null ? '' : microsText(step.micros)}</span>
      <span>{step.node !== steps[n - 1]?.node && <b>{step.node} </b>}{words.step(names.factsOf(traced, n))}</span></button></li>)}</ol>
    <Hop steps={steps} index={selected} select={select} text={words.hop} />
    <p class="soft">{words.hop.hint} {clocks.length > 1 && bound > 0 && words.clocks(microsText(bound))}</p>
  </div>
}
