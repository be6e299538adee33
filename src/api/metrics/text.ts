// Prometheus' text format, version 0.0.4: families of samples, and names by Prometheus' rules.

export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

export type Labels = Readonly<Record<string, string>>
export type Sample = readonly [labels: Labels, value: number]

/** All samples of one name. */
export type Family = Readonly<{
  name: string
  type: 'counter' | 'gauge'
  /** A one-sentence description. */
  help: string
  samples: readonly Sample[]
}>

/** Families without samples are left out. */
export function metricsText(families: readonly Family[]): string {
  return families.filter(({ samples }) => samples.length > 0).map(familyText).join('')
}

function familyText({ help, name, samples, type }: Family): string {
  const lines = samples.map(([labels, value]) => `${name}${labelsText(labels)} ${valueText(value)}\n`)
  return `# HELP ${name} ${escaped(help)}\n# TYPE ${name} ${type}\n${lines.join('')}`
}

function labelsText(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) =>
    `${name}="${escaped(value).replaceAll('"', '\\"')}"`)
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}

/** User-chosen names may contain anything, and a lone surrogate is not valid UTF-8. */
function escaped(text: string): string {
  return text.toWellFormed().replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}

function valueText(value: number): string {
  if (Number.isFinite(value)) return String(value)
  return Number.isNaN(value) ? 'NaN' : value > 0 ? '+Inf' : '-Inf'
}

/** Words that name the unit. They go last in a metric's name, as the base unit. */
const UNITS: Readonly<Record<string, string>> = { bytes: 'bytes', octets: 'bytes', frames: 'frames' }

/**
 * The name of a counter of `tapmesh status`: "octets.tap_in" -> "tapmesh_tap_in_bytes_total",
 * "swim.probesFailed" -> "tapmesh_swim_probes_failed_total".
 */
export function counterName(name: string): string {
  const words = name.replace(/Milliseconds$/, 'Seconds').replaceAll(/[A-Z]/g, letter => `_${letter}`).toLowerCase()
    .split(/[^a-z0-9]+/).filter(word => word !== '')
  const unit = words.find(word => Object.hasOwn(UNITS, word))
  const rest = words.filter(word => word !== unit)
  return ['tapmesh', ...rest, ...unit === undefined ? [] : [UNITS[unit]!], 'total'].join('_')
}
