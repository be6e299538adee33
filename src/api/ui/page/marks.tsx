// Small components that several views share: tasks, colours and commands.
import { useState } from 'preact/hooks'
import type { TaskItem, View } from '../model.ts'
import { compareNames, PLACES_SHOWN_MAX } from './format.ts'
import type { PacketState } from './following.ts'
import type { Words } from './words.ts'

const NODE_COLOURS = 6, SERVICE_COLOURS = 8

/** Nodes and services use separate palettes, so that no colour has two meanings. */
export function nodeColour(nodes: View['nodes'], name: string): string {
  return `var(--n${[...nodes.keys()].sort(compareNames).indexOf(name) % NODE_COLOURS})`
}

export function serviceColour(services: View['services'], name: string): string {
  const place = [...services.keys()].sort(compareNames).indexOf(name)
  return place < 0 ? 'var(--plain)' : `var(--s${place % SERVICE_COLOURS})`
}

/** A task that can be selected as the source of a trace, and then as its destination. */
export function Chip({ packet, task, view, words }: { task: TaskItem; view: View; packet: PacketState; words: Words }) {
  const { form } = packet
  const mark = form.from === task.label ? words.from : form.to === task.label ? words.to : ''
  const places = task.places.length > PLACES_SHOWN_MAX ? task.places.slice(0, 1) : task.places
  return <button class="chip" aria-pressed={mark !== ''} style={{ '--c': serviceColour(view.services, task.service) }}
    onClick={() => packet.pick(task.label)}>
    <span>{task.label}</span>
    {places.flatMap(({ address, address6, network }) => [address, address6].map(one =>
      one && <small key={`${network} ${one}`} title={network}>{one}</small>))}
    {places !== task.places && <small>+{task.places.length - 1}</small>}
    {mark !== '' && <em>{mark}</em>}</button>
}

/** Backticks in the text mark code. */
export function Prose({ text }: { text: string }) {
  return <>{text.split('`').map((part, n) => n % 2 === 0 ? part : <code key={n}>{part}</code>)}</>
}

/** @param text runs in a shell as it is */
export function Command({ text, words }: { text: string; words: Words }) {
  const [isCopied, setCopied] = useState(false)
  const copy = (): void => void navigator.clipboard?.writeText(text).then(() => {
    setCopied(true)
    setTimeout(() => setCopied(false), 1500)
  })
  return <span class="command"><code>{text}</code>{navigator.clipboard !== undefined
    && <button class="quiet" onClick={copy}>{isCopied ? words.copied : words.copy}</button>}</span>
}
