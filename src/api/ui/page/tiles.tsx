// The view for many nodes: a tile for each, coloured by its outgoing traffic, and the card of the selected node.
import { useMemo, useState } from 'preact/hooks'
import type { View } from '../model.ts'
import { Card, Flows } from './cards.tsx'
import { bitsText, byName } from './format.ts'
import type { PacketState } from './following.ts'
import { isNodeFault, type Words } from './words.ts'

/** The largest share of the traffic colour in a tile's background. More would leave the text too little contrast. */
const COLOUR_PERCENT_MAX = 42

export function Tiles({ packet, view, words }: { view: View; words: Words; packet: PacketState }) {
  const [picked, setPicked] = useState('')
  const nodes = useMemo(() => byName(view.nodes), [view.nodes])
  const counts = useMemo(() => {
    const sums = new Map<string, number>()
    for (const { node } of view.tasks.values()) sums.set(node, (sums.get(node) ?? 0) + 1)
    return sums
  }, [view.tasks])
  const drops = new Map<string, number>()
  for (const drop of view.drops.values()) {
    if (isNodeFault(drop)) drops.set(drop.node, (drops.get(drop.node) ?? 0) + drop.frames)
  }
  const most = Math.max(1, ...[...view.flows.values()].map(({ out }) => out))
  const node = view.nodes.get(picked)
  return <section class="picture many" aria-labelledby="picture">
    <h2 id="picture">{words.manyNodes}</h2>
    <ul class="tiles">{nodes.map(([name, { isReady }]) => {
      const out = view.flows.get(name)?.out ?? 0
      const lost = drops.get(name) ?? 0
      return <li key={name} class={lost > 0 ? 'hurt' : ''}><button aria-pressed={picked === name}
        class={isReady ? '' : 'gone'} onClick={() => setPicked(picked === name ? '' : name)}
        style={{ '--much': `${Math.round(COLOUR_PERCENT_MAX * Math.sqrt(out / most))}%` }}>
        <b>{name}</b><small>{lost > 0 ? words.dropped(lost) : !isReady ? words.down
          : out > 0 ? bitsText(out) : words.tasks(counts.get(name) ?? 0)}</small></button></li>
    })}</ul>
    {node !== undefined && <Card name={picked} node={node} packet={packet} view={view} words={words} />}
    <Flows view={view} words={words} />
  </section>
}
