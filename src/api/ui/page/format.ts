// Formats numbers and names for the web UI.
import type { View } from '../model.ts'

const UNITS = ['bit/s', 'kbit/s', 'Mbit/s', 'Gbit/s', 'Tbit/s']

/** 1_834_000 -> "1.8 Mbit/s" */
export function bitsText(bits: number): string {
  const power = bits < 1000 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log10(bits) / 3))
  const value = bits / 1000 ** power
  return `${value < 10 && power > 0 ? Number(value.toFixed(1)) : Math.round(value)} ${UNITS[power]}`
}

/** 559 -> "559 µs", 1920 -> "1.92 ms" */
export function microsText(micros: number): string {
  if (micros < 1000) return `${Math.round(micros)} µs`
  return micros < 1e6 ? `${(micros / 1000).toFixed(2)} ms` : `${(micros / 1e6).toFixed(2)} s`
}

const collator = new Intl.Collator('en', { numeric: true })

/** node2 before node10 */
export function byName<T>(items: ReadonlyMap<string, T>): [name: string, item: T][] {
  return [...items].sort(([a], [b]) => collator.compare(a, b))
}

export function compareNames(a: string, b: string): number {
  return collator.compare(a, b)
}

export function addressesText({ address, address6 }: Readonly<{ address: string; address6?: string }>): string {
  return address6 === undefined ? address : `${address}, ${address6}`
}

/** The floating addresses that a node holds. */
export function floatingOn({ floating }: View, node: string): string[] {
  return [...floating].flatMap(([address, item]) => item.node === node ? address : [])
}

export function withPort(address: string, port: number): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
}

/** In the reader's time zone, with the date unless it is today. */
export function timeText(time: string | number): string {
  const date = new Date(time)
  // Swedish formats follow ISO 8601.
  return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString('sv') : date.toLocaleString('sv')
}

/** For a task or service in more networks than this, only the first address is shown initially. */
export const PLACES_SHOWN_MAX = 8
