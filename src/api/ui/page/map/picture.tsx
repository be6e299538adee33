// Draws the service map as SVG. Every box, label and group title is a link.
import { useEffect, useMemo, useState } from 'preact/hooks'
import { navigate } from '../route.ts'
import { useSize } from '../size.ts'
import { MARGIN, useCamera, ZOOM_STEP } from './camera.ts'
import { type Geometry, geometryOf, type Rect, union } from './geometry.ts'
import { type Box, type Edge, hasFailed, SEVERAL } from './graph.ts'
import { LABEL_STYLES, labelEveryEdge, type Labels, labelSomeEdges, type LabelStyle, labelText,
  touches } from './labels.ts'
import { isCrowded, type Layout } from './layout.ts'
import { type MapProps, statusOf } from './parts.tsx'
import { shortened, widthOf } from './text-width.ts'
import { endsOf, groupTitle, nameOf, verdictOf } from './words.ts'

/** Below this scale, a box shows only its name, in larger letters. */
const FAR_SCALE = 0.66

/** @param scene changes when the boxes have been rearranged */
export function Picture({ layout, scene, ...props }: MapProps & { layout: Layout; scene: unknown }) {
  const { graph, linkTo, state, text } = props
  const shape = [...graph.boxes.keys(), ...graph.edges.map(({ id, isAudited, verdict }) => id + verdict + isAudited)]
    .join()
  const geometry = useMemo(() => geometryOf(layout, graph), [layout, shape])
  const isSparse = !isCrowded(layout, graph)
  const map = { geometry, graph, text }
  const nearStyle = layout.isVertical ? LABEL_STYLES.narrow : LABEL_STYLES.full
  const allLabels = useMemo(() => isSparse ? labelEveryEdge(map, nearStyle) : null, [geometry, text])
  const bounds = useMemo(() => union([geometry.bounds, ...allLabels?.values() ?? []]), [geometry, allLabels])
  const [element, size] = useSize<HTMLDivElement>()
  const camera = useCamera(bounds, size, scene)
  const [hovered, hover] = useState('')
  const isFar = camera.scale < FAR_SCALE
  const active = [hovered, state.select].find(id => geometry.boxes.has(id) || geometry.routes.has(id)) ?? ''
  const style = isFar && !isSparse ? LABEL_STYLES.large : nearStyle
  // The pointer only adds labels, or a label would move away from under it.
  const steady = useMemo(() => allLabels ?? labelSomeEdges(map, style, state.select),
    [geometry, allLabels, state.select, style, text])
  const labels = useMemo(() => allLabels ?? labelSomeEdges(map, style, active, steady), [steady, active])
  const drawing = useMemo(
    () => <Drawing {...props} {...{ active, geometry, isFar, labels, style }} isDense={layout.isDense} />,
    [graph, geometry, labels, state, text, active, isFar],
  )
  const reveal = (id: string): void => {
    const rect = labels.get(id) ?? geometry.boxes.get(id) ?? geometry.frames.find(({ group }) => group === id)
    if (rect !== undefined && camera.isMoved) camera.reveal(rect)
  }
  useEffect(() => reveal(state.select), [state.select, size])
  // On a phone, the picture may be much taller than the screen.
  const zoom = (factor: number): void => {
    const { bottom, top } = element.current!.getBoundingClientRect()
    camera.zoom(factor, { x: size.width / 2, y: (Math.max(top, 0) + Math.min(bottom, innerHeight)) / 2 - top })
  }
  const idAt = ({ target }: Event): string => (target as Element).closest('[data-id]')?.getAttribute('data-id') ?? ''
  const height = bounds.height * Math.min(1, (size.width - 2 * MARGIN) / bounds.width) + 2 * MARGIN
  return (
    <div class="map-picture" style={layout.isVertical ? { height: `${Math.round(height)}px` } : {}}>
      <div ref={element} class={classes('map-canvas', { moved: camera.isMoved })} tabIndex={0} role="group"
        aria-label={`${text.title}. ${text.keys}`} {...camera.handlers} onDragStart={event => event.preventDefault()}
        onPointerOver={event => event.pointerType === 'mouse' && event.buttons === 0 && hover(idAt(event))}
        onPointerLeave={() => hover('')}
        onFocusIn={event => (event.target as Element).matches(':focus-visible') && reveal(idAt(event))}
        onClick={event => (event.target as Element).closest('a') === null && navigate(linkTo({ select: idAt(event) }))}
      >
        {size.width > 0 && (
          <svg width={size.width} height={size.height}>
            <g class="map-scene" transform={`translate(${camera.x} ${camera.y}) scale(${camera.scale})`}>{drawing}</g>
          </svg>
        )}
      </div>
      <div class="map-zoom">
        <button aria-label={text.zoomIn} title={text.zoomIn} onClick={() => zoom(ZOOM_STEP)}>+</button>
        <button aria-label={text.zoomOut} title={text.zoomOut} onClick={() => zoom(1 / ZOOM_STEP)}>−</button>
        <button aria-label={text.fit} title={text.fit} onClick={camera.fit}>
          <svg width="14" height="14" aria-hidden="true">
            <path d="M1 5V1h4M9 1h4v4M13 9v4H9M5 13H1V9" />
          </svg>
        </button>
      </div>
    </div>
  )
}

type DrawingProps = MapProps & Readonly<
  { geometry: Geometry; labels: Labels; active: string; isFar: boolean; isDense: boolean; style: LabelStyle }
>

function Drawing(props: DrawingProps) {
  const { active, geometry, graph, isDense, isFar, labels, linkTo, state, style, text } = props
  const lit = new Set(graph.edges.filter(edge => touches(edge, active)))
  const litBoxes = new Set([active, ...[...lit].flatMap(({ from, to }) => [from, to])])
  const labeled = graph.edges.filter(edge =>
    labels.has(edge.id)
    && (!labels.get(edge.id)!.isRemote || hasFailed(edge) || lit.has(edge) || touches(edge, state.select))
  )
  // On a large map, healthy edges between groups would hide everything else, so they pass behind the frames.
  const isBehind = (edge: Edge): boolean =>
    isDense && !hasFailed(edge) && graph.boxes.get(edge.from)!.group !== graph.boxes.get(edge.to)!.group
  const line = (edge: Edge) => {
    const { arrow, path } = geometry.routes.get(edge.id)!
    return (
      <g key={edge.id} data-id={edge.id} class={classes(`map-edge is-${edge.verdict}`, { lit: lit.has(edge) })}>
        <path class="map-hit" d={path} />
        <path class="map-line" d={path}
          stroke-width={1.4 + Math.min(3, Math.floor(Math.log10(1 + edge.ratePerSecond))) * 0.5}
        />
        <path class="map-arrow" d={arrow} />
      </g>
    )
  }
  const stem = (edge: Edge) => {
    const { anchor, height, width, x, y } = labels.get(edge.id)!
    const isBeside = anchor.x < x || anchor.x > x + width
    return (
      <path key={edge.id} class={classes(`map-stem is-${edge.verdict}`, { lit: lit.has(edge) })}
        d={`M${anchor.x} ${anchor.y}${isBeside ? `H${x + width / 2}` : `V${y + height / 2}`}`}
      />
    )
  }
  const label = (edge: Edge) => {
    const { height, width, x, y } = labels.get(edge.id)!
    const content = labelText(edge, style, text)
    return (
      <a key={edge.id} data-id={edge.id} href={linkTo({ select: edge.id })} aria-current={edge.id === state.select}
        class={classes(`map-label is-${edge.verdict}`, { lit: lit.has(edge) })}
        aria-label={`${content}, ${endsOf(edge, graph, text)}, ${verdictOf(edge, text)}`}
      >
        <rect {...{ height, width, x, y }} rx={height / 2} />
        <text transform={`translate(${x + width / 2} ${y + height / 2}) scale(${style.scale})`} y="4">
          {content}
        </text>
      </a>
    )
  }
  return (
    <g class={classes('', { far: isFar, dense: isDense, dimmed: lit.size > 0 })}>
      <g class="map-behind">{graph.edges.filter(edge => isBehind(edge) && !lit.has(edge)).map(line)}</g>
      <g>
        {geometry.frames.map(({ group, ...rect }, n) => (
          <rect key={n} class={classes('map-frame', { named: group.includes(':') })} rx="12" {...rect} />
        ))}
      </g>
      <g>
        {graph.edges.filter(edge => !isBehind(edge) || lit.has(edge))
          .sort((a, b) => Number(hasFailed(a)) - Number(hasFailed(b))).map(line)}
      </g>
      <g>{labeled.map(stem)}</g>
      <g>
        {geometry.frames.map(({ group, width, x, y }, n) => {
          const { kind, name } = groupTitle(group, text)
          const room = (width - 20) / (isFar ? 24 : 14)
          const title = (
            <text key={n} class="map-title" x={x + 11} y={y + (isFar ? 24 : 21)}>
              {shortened(name, room)}
              {!isFar && widthOf(name + kind) < room && <tspan dx="3">{` ${kind}`}</tspan>}
            </text>
          )
          return group === 'sources' || group === 'destinations' ? title
            : <a key={n} data-id={group} href={linkTo({ focus: group, select: '' })}>{title}</a>
        })}
      </g>
      <g>
        {[...graph.boxes].map(([id, box]) => (
          <BoxShape key={id} {...props} box={box} rect={geometry.boxes.get(id)!} isLit={litBoxes.has(id)} />
        ))}
      </g>
      <g>{labeled.map(label)}</g>
    </g>
  )
}

function BoxShape({ box, isLit, rect, ...props }: DrawingProps & { box: Box; rect: Rect; isLit: boolean }) {
  const { isFar, linkTo, state, text } = props
  const [name, status] = [nameOf(box, text), statusOf(box, props)]
  const label = (box.isFailing ? '! ' : '') + (box.name === SEVERAL ? name : box.label)
  const room = rect.width - 12
  // Bold letters are wider.
  const em = isFar ? 1 : 1.14
  const fontSize = Math.max(isFar ? 15 : 11, Math.min(isFar ? 22 : 14, Math.floor(room / em / widthOf(label))))
  const [shownName, shownStatus] = [shortened(label, room / em / fontSize), shortened(status, room / 11)]
  const address = isFar || box.service === null || box.address === null ? '' : ` ${shortened(box.address, room / 11)}`
  const [x, y] = [rect.x + rect.width / 2, rect.y + rect.height / 2 - (address === '' ? 0 : 5)]
  return (
    <a data-id={box.id} href={linkTo({ select: box.id })} aria-current={box.id === state.select}
      aria-label={`${shownName} ${shownStatus}${address}${shownName === name ? '' : `, ${name}`}`}
      class={classes('map-box', { failing: box.isFailing, lit: isLit })}
    >
      <title>{name}</title>
      <rect {...rect} rx={box.kind === 'client' || box.kind === 'outside' ? rect.height / 2 : 8} />
      <text class="map-name" x={x} y={y + (isFar ? 7 : -2)} font-size={fontSize}>{`${shownName} `}</text>
      {!isFar && <text class="map-status" x={x} y={y + (address === '' ? 14 : 11)}>{shownStatus}</text>}
      {address !== '' && <text class="map-status" x={x} y={y + 23}>{address}</text>}
    </a>
  )
}

function classes(base: string, flags: Readonly<Record<string, boolean>>): string {
  return [base, ...Object.keys(flags).filter(name => flags[name])].join(' ')
}
