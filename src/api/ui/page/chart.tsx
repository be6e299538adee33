// A chart of the traffic sent to other nodes in the last two minutes, with a line for each node.
import { ALL_NODES, type Sample, type View } from '../model.ts'
import { bitsText, byName } from './format.ts'
import { nodeColour } from './marks.tsx'
import { ticksOf } from './places.ts'
import type { Words } from './words.ts'

const WIDTH = 320, HEIGHT = 130, LEFT = 68, TOP = 8, BOTTOM = 18
const SHOWN_MS = 120_000

export function Chart({ samples, view, words }: { samples: readonly Sample[]; view: View; words: Words }) {
  const last = samples.at(-1)
  const names = last === undefined ? [] : byName(new Map(Object.entries(last.out))).map(([name]) => name)
  const beginMs = Math.max((last?.atMs ?? 0) - SHOWN_MS, samples[0]?.atMs ?? 0)
  const spanMs = Math.max(10_000, (last?.atMs ?? 0) - beginMs)
  const shown = samples.filter(({ atMs }) => atMs >= beginMs)
  const ticks = ticksOf(Math.max(1000, ...shown.flatMap(({ out }) => Object.values(out))))
  const x = (atMs: number): number => WIDTH - 4 - ((last?.atMs ?? 0) - atMs) / spanMs * (WIDTH - LEFT - 4)
  const y = (bits: number): number => HEIGHT - BOTTOM - bits / ticks.at(-1)! * (HEIGHT - TOP - BOTTOM)
  const colour = (name: string): string => name === ALL_NODES ? 'var(--flow)' : nodeColour(view.nodes, name)
  return <section class="chart" aria-labelledby="chart">
    <h2 id="chart">{words.sent}</h2>
    <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} aria-hidden="true">
      {ticks.map(tick => <g key={tick}><line x1={LEFT} x2={WIDTH} y1={y(tick)} y2={y(tick)} />
        <text x={LEFT - 7} y={y(tick) + 4} text-anchor="end">{bitsText(tick)}</text></g>)}
      <text x={LEFT} y={HEIGHT - 3}>{words.ago(Math.round(spanMs / 1000))}</text>
      <text x={WIDTH - 4} y={HEIGHT - 3} text-anchor="end">{words.now}</text>
      {names.map(name => <polyline key={name} stroke={colour(name)}
        points={shown.map(({ atMs, out }) => `${x(atMs).toFixed(1)},${y(out[name] ?? 0).toFixed(1)}`).join(' ')} />)}
    </svg>
    <ul class="legend">{names.map(name => <li key={name}><i style={{ background: colour(name) }} />
      {name === ALL_NODES ? words.allNodes : name} <span class="soft">{bitsText(last!.out[name] ?? 0)}</span></li>)}</ul>
  </section>
}
