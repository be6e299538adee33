// The three paths of a packet, illustrated with the user's own tasks, services and nodes. Each can be traced directly.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { View } from '../model.ts'
import { examplesFor } from './examples.ts'
import type { Form, PacketState } from './following.ts'
import { withPort } from './format.ts'
import { Command } from './marks.tsx'
import { type Ways, waysOf } from './ways.ts'
import type { Words } from './words.ts'

type Parts = { view: View; words: Words; packet: PacketState }

export function WayCards({ packet, view, words }: Parts) {
  const { direct, published, service } = waysOf(view)
  const examples = examplesFor(view)
  const shared = { packet, words }
  return <div class="ways" role="group" aria-label={words.ways}>
    {direct === null ? <NoWay title={words.way1} text={words.way1None} words={words} command={examples.task} />
      : <DirectWay way={direct} nodes={view.nodes} {...shared} />}
    {service === null ? <NoWay title={words.way2} text={words.way2None} words={words} command={examples.service} />
      : <ServiceWay way={service} {...shared} />}
    {published === null ? <NoWay title={words.way3} text={words.way3None} words={words} command={examples.publish} />
      : <PublishedWay way={published} {...shared} />}
  </div>
}

function NoWay({ command, text, title, words }: { title: string; text: string; command: string; words: Words }) {
  return <article class="none"><h3>{title}</h3><p>{text}</p><Command text={command} words={words} /></article>
}

type WayParts<K extends keyof Ways> = { way: NonNullable<Ways[K]>; words: Words; packet: PacketState }

function WayCard({ children, field, form, packet, text, title, words }:
  { title: string; text: string; form: Form; packet: PacketState; words: Words; children: ComponentChildren
    field?: ComponentChildren }) {
  return <article><h3>{title}</h3><p>{text}</p>
    <dl class="headers">{children}</dl>
    {field}
    <button onClick={() => packet.follow(form)} disabled={form.protocol === 'tcp' && form.port === ''}
      aria-label={`${words.follow}: ${title}`}>{words.follow}</button></article>
}

/** One row in a stack of nested headers. */
function Header({ from, name, to }: { name: string; from: string; to: string }) {
  return <div><dt>{name}</dt><dd>{from} → {to}</dd></div>
}

function DirectWay({ nodes, packet, way: { from, to, vni }, words }: WayParts<'direct'> & { nodes: View['nodes'] }) {
  const [one, other] = [from.task, to.task]
  return <WayCard title={words.way1} packet={packet} words={words}
    text={words.way1Text(one.label, other.label, one.node, other.node, vni)}
    form={{ from: one.label, to: other.label, protocol: 'icmp', port: '' }}>
    {one.node !== other.node && <Header name={words.outer} from={nodes.get(one.node)?.address ?? one.node}
      to={`${nodes.get(other.node)?.address ?? other.node}, UDP 4789, VNI ${vni}`} />}
    <Header name={words.inner} from={from.place.address} to={to.place.address} />
  </WayCard>
}

function ServiceWay({ packet, way: { backends, from, name, port, vip }, words }: WayParts<'service'>) {
  const [backend] = backends
  const [entered, setEntered] = useState('')
  return <WayCard title={words.way2} packet={packet} words={words}
    text={words.way2Text(from.task.label, name, vip, from.task.node, backends.length)}
    field={port === null && <label class="actions">{words.listeningPort(name)}<input type="number" min="1" max="65535"
      value={entered} onInput={event => setEntered(event.currentTarget.value)} /></label>}
    form={{ from: from.task.label, to: name, protocol: 'tcp', port: String(port ?? entered) }}>
    <Header name={words.asked} from={from.place.address} to={vip} />
    <Header name={words.chosen} from={from.place.address} to={`${backend!.place.address} (${backend!.task.label})`} />
  </WayCard>
}

function PublishedWay({ packet, way, words }: WayParts<'published'>) {
  const { address, backend, isAway, isBound, name, node, port, target } = way
  return <WayCard title={words.way3} packet={packet} words={words}
    text={words.way3Text(name, port, node, isAway, isBound ? address : null)}
    form={{ from: '', to: address, protocol: 'tcp', port: String(port) }}>
    <Header name={words.asked} from={words.client} to={withPort(address, port)} />
    {backend !== null && <Header name={words.chosen} from={node} to={`${backend.place.address}:${target} (${backend.task.label})`} />}
  </WayCard>
}
