// Which edges of the map have a label, what it shows, and what it must not cover.
import type { Geometry, Rect } from './geometry.ts'
import { type Edge, type Graph, hasFailed } from './graph.ts'
import { type Label, type LabelRequest, placeLabels } from './label-places.ts'
import { LABELED_EDGES_MAX } from './layout.ts'
import { widthOf } from './text-width.ts'
import { groupTitle, type MapWords, portText, rateText, SYMBOLS } from './words.ts'

export type Labels = ReadonlyMap<string, Label>
export type LabelStyle = Readonly<{ scale: number; hasRate: boolean }>
export type Labeled = Readonly<{ graph: Graph; geometry: Geometry; text: MapWords }>

const LABEL_HEIGHT = 18
export const LABEL_STYLES = {
  full: { scale: 1, hasRate: true },
  /** Between vertical edges, there is space only for the port. */
  narrow: { scale: 1, hasRate: false },
  /** For a large map that is zoomed out. */
  large: { scale: 1.7, hasRate: false },
} as const satisfies Record<string, LabelStyle>
/** Labels have room for this rate, "1.2k/s", so that they do not move when theirs changes. */
const WIDEST_RATE = 1200

export function labelText(edge: Edge, { hasRate }: LabelStyle, text: MapWords): string {
  const symbol = hasFailed(edge) ? `${SYMBOLS[edge.verdict]} ` : edge.isAudited ? `(${SYMBOLS.denied}) ` : ''
  return symbol + portText(edge, text).replace('/tcp', '') + (hasRate ? ` · ${rateText(edge.ratePerSecond)}` : '')
}

/** @param active the ID of a box or an edge */
export const touches = ({ from, id, to }: Edge, active: string): boolean => [id, from, to].includes(active)

/** Failures choose first, and then short edges, which have few places for a label. */
export function labelEveryEdge({ geometry, graph, text }: Labeled, style: LabelStyle): Labels {
  const lengthOf = ({ id }: Edge): number => geometry.routes.get(id)!.outline().length
  const edges = graph.edges.toSorted((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)) || lengthOf(a) - lengthOf(b))
  return placeLabels(edges.map(edge => requestFor(edge, style, text)), geometry,
    { lines: edges.map(({ id }) => id), taken: [...geometry.boxes.values(), ...titlesOf(geometry, text)], avoided: [] })
}

/** For a large map, adds the failures and the edges of `active`. Only these edges and their boxes must stay clear. */
export function labelSomeEdges({ geometry, graph, text }: Labeled, style: LabelStyle, active: string,
  placed: Labels = new Map()): Labels {
  const edges = [...new Set([...graph.edges.filter(edge => touches(edge, active)), ...graph.edges.filter(hasFailed)])]
    .slice(0, LABELED_EDGES_MAX).sort((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)))
  const requests = edges.filter(({ id }) => !placed.has(id)).map(edge => requestFor(edge, style, text))
  if (requests.length === 0) return placed
  const ends = edges.flatMap(({ from, to }) => [from, to]).map(id => geometry.boxes.get(id)!)
  const added = placeLabels(requests, geometry, {
    lines: edges.map(({ id }) => id),
    taken: [...ends, ...placed.values()],
    avoided: [...geometry.boxes.values(), ...titlesOf(geometry, text)],
  })
  return new Map([...placed, ...added])
}

function requestFor(edge: Edge, style: LabelStyle, text: MapWords): LabelRequest {
  const width = widthOf(labelText({ ...edge, ratePerSecond: WIDEST_RATE }, style, text)) * 11 + 12
  return { id: edge.id, width: style.scale * width, height: style.scale * LABEL_HEIGHT }
}

/** Wide enough for a title at any zoom. */
function titlesOf({ frames }: Geometry, text: MapWords): Rect[] {
  return frames.map(({ group, width, x, y }) => {
    const { kind, name } = groupTitle(group, text)
    return { x: x + 10, y: y + 6, height: 18,
      width: Math.min(width - 20, Math.max(widthOf(name) * 24, widthOf(`${name} ${kind}`) * 14)) }
  })
}
