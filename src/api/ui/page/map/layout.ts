// Places boxes on a grid. dagre orders each group, and the groups; later boxes take free cells, so nothing else moves.
import { Graph as DagreGraph, layout as runDagre } from '@dagrejs/dagre'
import type { Box, Graph } from './graph.ts'

/** Connections run toward higher ranks. Lanes lie across them, and may be fractions. */
export type Cell = Readonly<{ rank: number; lane: number }>
type Size = Readonly<{ ranks: number; lanes: number }>
/** A group that has no room to grow gets a second frame. */
export type Frame = Cell & Size & Readonly<{ group: string }>

export type Layout = Readonly<{
  /** Ranks run from top to bottom, for narrow screens. */
  isVertical: boolean
  /** The boxes are close together, which leaves no room to label every edge. */
  isDense: boolean
  /** Lanes for each rank when it was arranged. A tall map has room for wider gaps between ranks. */
  tallness: number
  /** Includes boxes that have gone, until another needs the cell. */
  cells: ReadonlyMap<string, Cell>
  frames: readonly Frame[]
}>

type Link = Readonly<{ from: string; to: string }>
/** `shelf`: boxes without edges, in a lane of their own. */
type Block = Size & Readonly<
  { group: string; columns: readonly string[][]; shelf: readonly string[]; laneStep: number }
>

export const LABELED_EDGES_MAX = 70
const SPARSE_BOXES_MAX = 45
/** dagre's time grows quickly with long edges, so above this it sees only one edge into each box. */
const DAGRE_EDGES_MAX = 60
const DAGRE_BOXES_MAX = 300
/** Groups follow each other in the direction of traffic if they fit into this many ranks. */
const FLOW_RANKS_MAX = 7
/** With more, names are too small to read on a phone. */
const NARROW_LANES_MAX = 4
const FIRST_GROUPS = ['clients', 'sources'], LAST_GROUPS = ['outside', 'destinations']

/** In lanes. The title of a frame needs one, unless it lies between ranks. */
const gapOf = (isVertical: boolean): number => isVertical ? 0 : 1
const sum = (all: readonly number[]): number => all.reduce((a, b) => a + b, 0)

/** Only some edges have labels. A map may have grown since it was arranged. */
export function isCrowded({ isDense }: Layout, { edges }: Graph): boolean {
  return isDense || edges.length > LABELED_EDGES_MAX
}

export function arrange({ boxes, edges }: Graph, isVertical: boolean): Layout {
  const isDense = edges.length > LABELED_EDGES_MAX || boxes.size > SPARSE_BOXES_MAX
  const blocks = new Map([...Map.groupBy(boxes.values(), box => box.group)]
    .map(([group, members]) => [group, blockOf(group, members, edges, isVertical)]))
  const links = edges.map(({ from, to }) => ({ from: boxes.get(from)!.group, to: boxes.get(to)!.group }))
  const groups = [...blocks.keys()]
  const { idle, layers } = layersOf(groups.filter(one => !LAST_GROUPS.includes(one)),
    links.filter(({ to }) => !FIRST_GROUPS.includes(to)))
  const isSource = (group: string): boolean => links.some(({ from }) => from === group)
  const stages = [...layers.slice(0, -1), [...layers.at(-1) ?? [], ...idle.filter(isSource)],
    groups.filter(one => LAST_GROUPS.includes(one))]
    .filter(stage => stage.length > 0).map(stage => withClientsCentered(stage).map(group => blocks.get(group)!))
  const rest = idle.filter(group => !isSource(group)).map(group => blocks.get(group)!)
  const gap = gapOf(isVertical)
  const size = sizeOf(inStages(stages, gap))
  const fits = !isDense
    && (isVertical ? size.lanes <= Math.max(2, ...stages.flat().map(({ lanes }) => lanes))
      : size.ranks <= FLOW_RANKS_MAX)
  if (fits && !isVertical) {
    for (const stage of stages.filter(([first, second]) => second === undefined && first!.ranks > 1)) {
      stage[0] = spread(stage[0]!, size.lanes)
      blocks.set(stage[0].group, stage[0])
    }
  }
  const frames = fits ? packed(inStages(stages, gap), rest, isVertical)
    : packed([], [...stages.flat(), ...rest], isVertical)
  const cells = new Map(frames.flatMap(frame => cellsOf(blocks.get(frame.group)!, frame)))
  if (!isDense) straighten(cells, [...blocks.values()].flatMap(({ columns }) => columns), edges)
  return { isVertical, isDense, frames, cells, tallness: sizeOf(frames).lanes / Math.max(1, sizeOf(frames).ranks) }
}

/** Clients connect to the first rank of the next stage, while the edges of other groups pass around it. */
function withClientsCentered(stage: readonly string[]): string[] {
  const others = stage.filter(group => group !== 'clients')
  return others.length === stage.length ? others : others.toSpliced(others.length >> 1, 0, 'clients')
}

/** Spreads the boxes of a block out where there is space, for the edges that pass between them. */
function spread(block: Block, lanesMax: number): Block {
  const lanesAt = (step: number): number => (block.lanes - 1) * step + 1
  const laneStep = (block.lanes > 3 ? [2.5, 2, 1.5] : [1.5]).find(step => lanesAt(step) <= Math.max(6, lanesMax)) ?? 1
  return { ...block, laneStep, lanes: lanesAt(laneStep) }
}

/** dagre sees one group at a time. This reorders each column by all of its neighbors, including those of other groups. */
function straighten(cells: Map<string, Cell>, columns: readonly string[][], links: readonly Link[]): void {
  for (const ids of [...columns, ...columns]) {
    const places = ids.map(id => cells.get(id)!).sort((a, b) => a.lane - b.lane)
    const wishes = new Map(ids.map(id => {
      const lanes = links.flatMap(({ from, to }) => from === id ? to : to === id ? from : []).map(other =>
        cells.get(other)!.lane
      )
      return [id, lanes.length === 0 ? Number.MAX_VALUE : sum(lanes) / lanes.length]
    }))
    for (const [n, id] of ids.toSorted((a, b) => wishes.get(a)! - wishes.get(b)!).entries()) cells.set(id, places[n]!)
  }
}

/** @returns `layout` itself if every box has a cell in its group */
export function extend(layout: Layout, { boxes, edges }: Graph): Layout {
  const isIn = (frame: Frame, { group, id }: Box): boolean =>
    frame.group === group && layout.cells.has(id) && contains(frame, layout.cells.get(id)!)
  const all = [...boxes.values()]
  const added = all.filter(box => !layout.frames.some(frame => isIn(frame, box)))
  if (added.length === 0) return layout
  const { isVertical } = layout
  const cells = new Map([...layout.cells].filter(([id]) => boxes.has(id) && !added.includes(boxes.get(id)!)))
  let frames = layout.frames.filter(frame => all.some(box => isIn(frame, box)))
  for (const [group, members] of Map.groupBy(added, box => box.group)) {
    const homeless = members.filter(({ id }) => {
      const wishes = edges.flatMap(({ from, to }) => {
        const other = cells.get(from === id ? to : to === id ? from : '')
        return other === undefined ? [] : { lane: other.lane, rank: other.rank + (to === id ? 1 : -1) }
      })
      const found = freeCell(frames, [...cells.values()], group, wishes[0], gapOf(isVertical))
      if (found === undefined) return true
      cells.set(id, found.cell)
      frames[found.index] = found.frame
      return false
    })
    if (homeless.length === 0) continue
    const block = blockOf(group, homeless, edges, isVertical)
    frames = packed(frames, [block], isVertical)
    for (const [id, cell] of cellsOf(block, frames.at(-1)!)) cells.set(id, cell)
  }
  return { ...layout, cells, frames }
}

/** In a frame of the group, which may grow by one rank or lane. */
function freeCell(frames: readonly Frame[], taken: readonly Cell[], group: string, wish: Cell | undefined, gap: number):
  | Readonly<{ cell: Cell; frame: Frame; index: number; cost: number }>
  | undefined {
  let best
  for (const [index, old] of frames.entries()) {
    if (old.group !== group) continue
    for (let rank = old.rank; rank <= old.rank + old.ranks; rank++) {
      const lanes = taken.filter(one => one.rank === rank).map(({ lane }) => lane)
      for (let lane = old.lane; lane <= old.lane + old.lanes; lane += 0.5) {
        const frame = { ...old, ranks: Math.max(old.ranks, rank - old.rank + 1),
          lanes: Math.max(old.lanes, lane - old.lane + 1) }
        const cost = 8 * (frame.ranks - old.ranks) + old.lanes * (frame.lanes - old.lanes)
          + (wish === undefined ? 0 : 4 * Math.abs(rank - wish.rank) + Math.abs(lane - wish.lane))
        if (cost >= (best?.cost ?? Infinity) || lanes.some(other => Math.abs(other - lane) < 1)) continue
        if (frames.every(other => other === old || !overlap(frame, other, gap)))
          best = { cell: { rank, lane }, frame, index, cost }
      }
    }
  }
  return best
}

/** dagre's ranks, each in the order with the fewest crossings, and the IDs without links. */
function layersOf(ids: readonly string[], all: readonly Link[]): { layers: string[][]; idle: string[] } {
  const known = new Set(ids.slice(0, DAGRE_BOXES_MAX))
  const distinct = (some: readonly Link[],
    keyOf: (link: Link) => string): Link[] => [...new Map(some.map(link => [keyOf(link), link])).values()]
  const links = distinct(all.filter(({ from, to }) => from !== to && known.has(from) && known.has(to)),
    ({ from, to }) => `${from}>${to}`)
  const graph = new DagreGraph().setGraph({})
  for (const { from, to } of links) for (const id of [from, to]) graph.setNode(id, { width: 1, height: 1 })
  for (const { from, to } of links.length > DAGRE_EDGES_MAX ? distinct(links, link => link.to) : links)
    graph.setEdge(from, to, {})
  if (links.length > 0) runDagre(graph)
  const placed = ids.filter(id => graph.hasNode(id)).sort((a, b) =>
    graph.node(a).y - graph.node(b).y || graph.node(a).x - graph.node(b).x
  )
  return { layers: [...Map.groupBy(placed, id => graph.node(id).y).values()],
    idle: ids.filter(id => !graph.hasNode(id)) }
}

function blockOf(group: string, members: readonly Box[], links: readonly Link[], isVertical: boolean): Block {
  const { idle, layers } = layersOf(members.map(({ id }) => id), links)
  const side = Math.sqrt(members.length)
  const isBorder = [...FIRST_GROUPS, ...LAST_GROUPS].includes(group)
  const lanesMax = isVertical ? members.length > 6 ? NARROW_LANES_MAX : 2
    : Math.max(isBorder ? 14 : 4, Math.ceil(side * 1.4))
  const wrap = (ids: readonly string[]): string[][] => {
    const length = Math.ceil(ids.length / Math.ceil(ids.length / lanesMax))
    return [...Map.groupBy(ids, (_, n) => Math.floor(n / length)).values()]
  }
  let columns = layers.flatMap(wrap)
  if (columns.length > Math.max(5, 1.4 * members.length / lanesMax)) columns = wrap(layers.flat())
  const connectedLanes = Math.max(2, ...columns.map(({ length }) => length))
  const shelf = isVertical || connectedLanes > 3 ? [] : idle.splice(0, columns.length)
  const left = idle.filter(id => columns.findLast(({ length }) => length < connectedLanes)?.push(id) === undefined)
  columns.push(...wrap(left))
  const lanes = Math.max(...columns.map(({ length }) => length)) + Math.sign(shelf.length)
  return { group, columns, shelf, laneStep: 1, ranks: columns.length, lanes }
}

function cellsOf({ columns, lanes, laneStep, shelf }: Block, at: Cell): [string, Cell][] {
  const cell = (id: string, rank: number,
    lane: number): [string, Cell] => [id, { rank: at.rank + rank, lane: at.lane + lane }]
  const middle = (lanes - 1 + Math.sign(shelf.length) * laneStep) / 2
  return [...shelf.map((id, rank) => cell(id, rank, 0)),
    ...columns.flatMap((ids, rank) =>
      ids.map((id, n) => cell(id, rank, middle + (n - (ids.length - 1) / 2) * laneStep))
    )]
}

/** One stage after the other, each centered on its connected boxes. */
function inStages(stages: readonly Block[][], gap: number): Frame[] {
  const middles = stages.map(stage =>
    (sum(stage.map(({ lanes }) => lanes + gap)) + Math.sign(stage[0]!.shelf.length) * stage[0]!.laneStep) / 2
  )
  const frames: Frame[] = []
  for (const [n, stage] of stages.entries()) {
    const rank = sizeOf(frames).ranks
    let lane = Math.max(...middles) - middles[n]!
    for (const { group, lanes, ranks } of stage) {
      frames.push({ group, rank, lane, ranks, lanes })
      lane += lanes + gap
    }
  }
  return frames
}

/** Adds each block at the first free place, with the number of lanes that makes the map fill the screen best. */
function packed(fixed: readonly Frame[], blocks: readonly Block[], isVertical: boolean): Frame[] {
  const gap = gapOf(isVertical)
  const lanesPerRank = isVertical ? 0.2 : 1.7
  const ideal = Math.sqrt(lanesPerRank * sum([...fixed, ...blocks].map(({ lanes, ranks }) => ranks * (lanes + gap))))
  const costOf = (frames: readonly Frame[]): number =>
    Math.max(sizeOf(frames).ranks * lanesPerRank, sizeOf(frames).lanes)
  return [0.8, 0.9, 1, 1.1, 1.25, 1.5].map(factor => {
    const lanesMax = Math.max(Math.min(ideal * factor, isVertical ? NARROW_LANES_MAX : Infinity), sizeOf(fixed).lanes,
      ...blocks.map(({ lanes }) => lanes))
    const frames = [...fixed]
    for (const { group, lanes, ranks } of blocks) {
      const frame = { group, rank: LAST_GROUPS.includes(group) ? Math.max(0, sizeOf(frames).ranks - ranks) : 0, lane: 0,
        ranks, lanes }
      for (let other; (other = frames.find(one => overlap(frame, one, gap))) !== undefined;) {
        frame.lane = other.lane + other.lanes + gap
        if (frame.lane + lanes > lanesMax) Object.assign(frame, { lane: 0, rank: frame.rank + 1 })
      }
      frames.push(frame)
    }
    return frames
  }).reduce((best, frames) => costOf(frames) < costOf(best) ? frames : best)
}

function sizeOf(frames: readonly Frame[]): Size {
  return { ranks: Math.max(0, ...frames.map(({ rank, ranks }) => rank + ranks)),
    lanes: Math.max(0, ...frames.map(({ lane, lanes }) => lane + lanes)) }
}

function overlap(a: Cell & Size, b: Cell & Size, gap: number): boolean {
  return a.rank < b.rank + b.ranks && b.rank < a.rank + a.ranks
    && a.lane < b.lane + b.lanes + gap && b.lane < a.lane + a.lanes + gap
}

export function contains(frame: Frame, cell: Cell): boolean {
  return overlap(frame, { ...cell, ranks: 1, lanes: 1 }, 0)
}
