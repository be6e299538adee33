// Layout geometry. Positions depend only on the order of nodes and steps, so nothing moves by itself.

/** A cable between two cards, with one lane for each direction, one below the other. */
export type Cable = Readonly<{
  from: number
  to: number
  /** The SVG paths of the forward lane and of the return lane. */
  there: string
  back: string
  /** The positions of the labels: above the first lane, and below the second. */
  middle: number
  above: number
  below: number
}>

const DEPTH_FIRST = 52
const DEPTH_MORE = 58
const LANES_APART = 9
const WORDS_BELOW = LANES_APART + 22
const STRETCH_MAX = 1.7
const PORTS_APART = 16
/** The lowest point of a curve, as a fraction of the depth of its control points. */
const LOWEST = 0.75

/**
 * @param width of all cards together, which are side by side and equally wide
 * @param height at least cablesHeight(); the cables stretch into extra height up to a limit
 */
export function cablesOf(count: number, width: number, height: number): Cable[] {
  const stretch = Math.min(STRETCH_MAX, Math.max(1, (height - WORDS_BELOW) / (cablesHeight(count) - WORDS_BELOW)))
  const column = width / count
  const cables: Cable[] = []
  for (let from = 0; from < count; from++) {
    for (let to = from + 1; to < count; to++) {
      const [x1, x2] = [portOf(from, to, count, column), portOf(to, from, count, column)]
      const depth = (DEPTH_FIRST + DEPTH_MORE * (to - from - 1)) * stretch
      const lane = (shift: number): string => {
        const [y, left, right] = [(depth + shift) / LOWEST, x1 - shift / 2, x2 + shift / 2].map(value => value.toFixed(1))
        return `M${left} 0C${left} ${y} ${right} ${y} ${right} 0`
      }
      cables.push({ from, to, there: lane(0), back: lane(LANES_APART), middle: (x1 + x2) / 2,
        above: depth - 7, below: depth + LANES_APART + 15 })
    }
  }
  return cables
}

/** Where a cable leaves its card. Longer cables leave nearer the middle, so that they enclose the others. */
function portOf(card: number, other: number, count: number, column: number): number {
  const middle = (card + 0.5) * column
  const room = Math.min(PORTS_APART, column / 2 / count)
  const far = Math.abs(other - card)
  const most = other > card ? count - 1 - card : card
  return middle + Math.sign(other - card) * room * (most - far + 0.75)
}

export function cablesHeight(count: number): number {
  return DEPTH_FIRST + DEPTH_MORE * Math.max(0, count - 2) + WORDS_BELOW
}

/**
 * Horizontal positions for events at these times: proportional to them, but with a minimum distance.
 * @param times non-decreasing, starting at 0
 */
export function stepPlaces(times: readonly number[], width: number, apart: number): number[] {
  const room = width - apart * Math.max(0, times.length - 1)
  const last = times.at(-1) || 1
  return times.map((time, n) => Math.max(0, room) * time / last + n * Math.min(apart, width / Math.max(1, times.length - 1)))
}

/** Round steps for an axis up to `most`: 0, 500, 1000. */
export function ticksOf(most: number): number[] {
  const rough = Math.max(most, 1) / 2
  const power = 10 ** Math.floor(Math.log10(rough))
  const step = [1, 2, 5, 10].find(one => one * power >= rough)! * power
  return [0, step, 2 * step]
}
