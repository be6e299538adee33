// Pans and zooms the map by mouse, touch and keyboard.
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Point, Rect } from './geometry.ts'

/** A point of the map is at `point * scale + (x, y)` on the screen. */
type Camera = Point & Readonly<{ scale: number }>
type Size = Pick<Rect, 'width' | 'height'>

const SCALE_MAX = 2.5, FIT_SCALE_MAX = 1.2
export const MARGIN = 14
export const ZOOM_STEP = 1.4
const PAN_STEP = 80
/** A pointer that moves less than this clicks. */
const DRAG_MIN = 5

function fitted(bounds: Rect, { height, width }: Size): Camera {
  const scale = Math.max(0.01,
    Math.min(FIT_SCALE_MAX, (width - 2 * MARGIN) / bounds.width, (height - 2 * MARGIN) / bounds.height))
  return centered(bounds, { width, height }, scale)
}

function centered(rect: Rect, { height, width }: Size, scale: number): Camera {
  return { scale, x: width / 2 - (rect.x + rect.width / 2) * scale, y: height / 2 - (rect.y + rect.height / 2) * scale }
}

function shows({ scale, x, y }: Camera, rect: Rect, { height, width }: Size): boolean {
  return rect.x * scale + x >= 0 && (rect.x + rect.width) * scale + x <= width
    && rect.y * scale + y >= 0 && (rect.y + rect.height) * scale + y <= height
}

/** Shows all of `bounds` until the user moves the map, and again when `scene` changes. */
export function useCamera(bounds: Rect, size: Size, scene: unknown) {
  const [chosen, choose] = useState<Camera | null>(null)
  useLayoutEffect(() => choose(null), [scene])
  const automatic = useRef({ scene, size, camera: fitted(bounds, size) })
  if (automatic.current.scene !== scene || automatic.current.size !== size
    || !shows(automatic.current.camera, bounds, size)) {
    automatic.current = { scene, size, camera: fitted(bounds, size) }
  }
  const camera = chosen ?? automatic.current.camera
  const move = (change: (old: Camera) => Camera): void => choose(old => change(old ?? automatic.current.camera))
  const pan = (dx: number, dy: number): void => move(old => ({ ...old, x: old.x + dx, y: old.y + dy }))
  const zoom = (factor: number, { x, y }: Point = { x: size.width / 2, y: size.height / 2 }): void => move(old => {
    const scale = Math.min(SCALE_MAX, Math.max(fitted(bounds, size).scale / 2, old.scale * factor))
    return { scale, x: x - (x - old.x) * scale / old.scale, y: y - (y - old.y) * scale / old.scale }
  })
  const fit = (): void => choose(null)
  const { current: drag } = useRef({ pointers: new Map<number, Point>(), hasMoved: false })
  const release = ({ pointerId }: PointerEvent): void => void drag.pointers.delete(pointerId)
  const keys: Readonly<Record<string, () => void>> = {
    '+': () => zoom(ZOOM_STEP),
    '=': () => zoom(ZOOM_STEP),
    '-': () => zoom(1 / ZOOM_STEP),
    '0': fit,
    ArrowLeft: () => pan(PAN_STEP, 0),
    ArrowRight: () => pan(-PAN_STEP, 0),
    ArrowUp: () => pan(0, PAN_STEP),
    ArrowDown: () => pan(0, -PAN_STEP),
  }
  const handlers = {
    onPointerDown(event: PointerEvent): void {
      if (event.button !== 0) return
      drag.pointers.set(event.pointerId, positionOf(event))
      drag.hasMoved = false
    },
    onPointerMove(event: PointerEvent): void {
      const before = drag.pointers.get(event.pointerId)
      if (before === undefined || event.buttons === 0) return
      const now = positionOf(event)
      if (!drag.hasMoved && distance(before, now) < DRAG_MIN) return
      drag.hasMoved = true
      const element = event.currentTarget as Element
      element.setPointerCapture(event.pointerId)
      drag.pointers.set(event.pointerId, now)
      const other = [...drag.pointers.values()].find(one => one !== now)
      if (other === undefined) pan(now.x - before.x, now.y - before.y)
      else zoom(distance(now, other) / Math.max(1, distance(before, other)), other)
    },
    onPointerUp: release,
    onPointerCancel(event: PointerEvent): void {
      release(event)
      // The browser scrolls the document instead, which it may only while the whole map is shown.
      if (camera.scale === automatic.current.camera.scale) fit()
    },
    onClickCapture(event: MouseEvent): void {
      if (drag.hasMoved && event.detail > 0) event.stopPropagation()
    },
    onWheel(event: WheelEvent): void {
      event.preventDefault()
      // A pinch on a touchpad arrives as small steps with Ctrl.
      zoom(Math.exp(-Math.max(-0.3, Math.min(0.3, event.deltaY / (event.ctrlKey ? 100 : 500)))), positionOf(event))
    },
    onKeyDown(event: KeyboardEvent): void {
      if (event.ctrlKey || event.metaKey || event.altKey || !Object.hasOwn(keys, event.key)) return
      event.preventDefault()
      keys[event.key]!()
    },
  }
  const reveal = (rect: Rect): void => {
    if (!shows(camera, rect, size)) choose(centered(rect, size, camera.scale))
  }
  return { ...camera, isMoved: chosen !== null, handlers, zoom, fit, reveal }
}

function positionOf({ clientX, clientY, currentTarget }: MouseEvent): Point {
  const { x, y } = (currentTarget as Element).getBoundingClientRect()
  return { x: clientX - x, y: clientY - y }
}

const distance = (a: Point, b: Point): number => Math.hypot(a.x - b.x, a.y - b.y)
