// The view for a few nodes: a card for each with its tasks, joined by cables whose width shows the traffic.
import { useMemo, useState } from 'preact/hooks'
import type { DropItem, NodeItem, TaskItem, View } from '../model.ts'
import { addressesText, bitsText, byName, compareNames, floatingOn } from './format.ts'
import { Chip } from './marks.tsx'
import type { PacketState } from './following.ts'
import { Link } from './parts.tsx'
import { cablesHeight, cablesOf } from './places.ts'
import { useSize } from './size.ts'
import { isNodeFault, type Words } from './words.ts'

/** Further tasks of a node are shown on request. */
const CHIPS_MAX = 12
const CABLE_WIDTH = 1.5, CABLE_WIDTH_MORE = 5
/** A cable has full width at this rate, or at the highest current rate if that is greater. */
const MUCH_BITS = 1e5
/** Only the largest flows are labelled, because labels would overlap among many cables. */
const LABELS_MAX = 8

type Parts = { view: View; words: Words; packet: PacketState }

export function Cards({ packet, view, words }: Parts) {
  const nodes = useMemo(() => byName(view.nodes), [view.nodes])
  return <section class="picture" aria-labelledby="picture">
    <h2 id="picture">{words.picture}</h2>
    <ul class="cards" style={{ '--count': nodes.length }}>
      {nodes.map(([name, node]) => <li key={name}>
        <Card name={name} node={node} packet={packet} view={view} words={words} /></li>)}
    </ul>
    {nodes.length > 1 && <Cables names={nodes.map(([name]) => name)} links={view.links} />}
    <Flows view={view} words={words} />
  </section>
}

export function tasksOn(tasks: View['tasks'], node: string): [key: string, task: TaskItem][] {
  return [...tasks].filter(([, task]) => task.node === node).sort(([, a], [, b]) => compareNames(a.label, b.label))
}

export function Card({ name, node, packet, view, words }: Parts & { name: string; node: NodeItem }) {
  const [isWhole, setWhole] = useState(false)
  const flow = view.flows.get(name)
  const drops = [...view.drops.values()].filter(drop => drop.node === name && isNodeFault(drop))
  const chips = useMemo(() => {
    const tasks = tasksOn(view.tasks, name)
    return <>
      {tasks.length === 0 && <span class="soft">{words.noTasks}</span>}
      {tasks.slice(0, isWhole ? undefined : CHIPS_MAX).map(([key, task]) =>
        <Chip key={key} task={task} view={view} packet={packet} words={words} />)}
      {tasks.length > CHIPS_MAX && <button class="quiet" aria-expanded={isWhole} onClick={() => setWhole(!isWhole)}>
        {isWhole ? words.fewer : words.more(tasks.length - CHIPS_MAX)}</button>}
    </>
  }, [view.tasks, view.services, name, isWhole, words, packet.form])
  return <article class={`card ${node.isReady ? '' : 'gone'} ${drops.length > 0 ? 'hurt' : ''}`}>
    <h3><Link to="nodes" name={name} />{' '}
      <small>{addressesText(node)}</small>
      {node.role !== '' && <span class="tag soft">{words.term(node.role)}</span>}
      {!node.isReady && <b class="tag bad">{words.down}</b>}
      {node.availability !== 'Active' && <b class="tag">{words.term(node.availability)}</b>}</h3>
    {floatingOn(view, name).map(address => <small key={address}>{words.label.floatingAddress} {address}</small>)}
    <div class="chips">{chips}</div>
    {flow !== undefined && <p class="rate"><span><i>{words.in}</i> {bitsText(flow.in)}</span> <span><i>{words.out}</i> {
      bitsText(flow.out)}</span></p>}
    <CardDrops drops={drops} words={words} />
  </article>
}

function CardDrops({ drops, words }: { drops: DropItem[]; words: Words }) {
  if (drops.length === 0) return null
  return <ul class="bad">{drops.map(({ frames, reason }) => <li key={reason}>{words.drop(frames, reason)}</li>)}</ul>
}

/** The same data is also listed below, for narrow windows and screen readers. */
function Cables({ links, names }: { names: string[]; links: View['links'] }) {
  const [box, { height, width }] = useSize<HTMLDivElement>()
  const most = Math.max(MUCH_BITS, ...[...links.values()].map(({ bits }) => bits))
  const cables = useMemo(() => width === 0 ? [] : cablesOf(names.length, width, height), [names.length, width, height])
  const lanes = cables.flatMap(({ above, back, below, from, middle, there, to }) => {
    const [one, other] = [names[from]!, names[to]!]
    return [
      { key: `${one} ${other}`, path: there, x: middle, y: above, isBack: false },
      { key: `${other} ${one}`, path: back, x: middle, y: below, isBack: true },
    ].map(lane => ({ ...lane, bits: links.get(lane.key)?.bits ?? 0 }))
  })
  const labelled = [...lanes].sort((a, b) => b.bits - a.bits).slice(0, LABELS_MAX).filter(({ bits }) => bits > 0)
  return <div class="cables" ref={box} aria-hidden="true" style={{ minHeight: `${cablesHeight(names.length)}px` }}>
    <svg width={width} height={height}>
      {lanes.map(({ bits, isBack, key, path }) => {
        const thick = CABLE_WIDTH + CABLE_WIDTH_MORE * Math.sqrt(bits / most)
        return <g key={key} opacity={bits > 0 ? 0.35 + 0.65 * Math.sqrt(bits / most) : 1}>
          {(bits > 0 || names.length < 4) && <path class="wire" d={path} stroke-width={bits > 0 ? thick + 1.5 : 1} />}
          {bits > 0 && <path class={isBack ? 'flow back' : 'flow'} d={path} stroke-width={thick} />}
        </g>
      })}
      {labelled.map(({ bits, isBack, key, x, y }) =>
        <text key={key} x={x} y={y} text-anchor="middle">{isBack ? `← ${bitsText(bits)}` : `${bitsText(bits)} →`}</text>)}
    </svg>
  </div>
}

const FLOWS_MAX = 12

export function Flows({ view: { links }, words }: { view: View; words: Words }) {
  const flows = [...links.values()].sort((a, b) => b.bits - a.bits).slice(0, FLOWS_MAX)
  return <div class="flows">
    <h3>{words.flows}</h3>
    {flows.length === 0 && <p class="soft">{words.noFlows}</p>}
    <ul>{flows.map(({ bits, from, to }) => <li key={`${from} ${to}`}><span>{from} → {to}</span>
      <i aria-hidden="true"><i style={{ width: `${100 * bits / flows[0]!.bits}%` }} /></i>
      <span>{bitsText(bits)}</span></li>)}</ul>
  </div>
}
