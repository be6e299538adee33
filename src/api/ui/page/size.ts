// Measures an element, for drawings whose labels must keep the normal font size.
import { useEffect, useRef, useState } from 'preact/hooks'

/** 0 until it is known. */
export function useSize<E extends Element>() {
  const box = useRef<E>(null)
  const [size, setSize] = useState({ width: 0, height: 0 })
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => {
      const { height, width } = entry!.contentRect
      setSize({ width: Math.floor(width), height: Math.floor(height) })
    })
    observer.observe(box.current!)
    return () => observer.disconnect()
  }, [])
  return [box, size] as const
}
