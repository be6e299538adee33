// The report of bench/swarm and its table.
import { conditionLines, type Conditions, ratioCell, tableOf } from '../common/markdown.ts'
import { median } from '../common/statistics.ts'

export const REPLICAS = 20
/** The memory of a container is the difference between this many replicas and REPLICAS. */
export const MANY_REPLICAS = 65
export const UPDATE_PARALLELISM = 5
export const SUBJECTS = ['tapmesh', 'swarm'] as const
export type Subject = typeof SUBJECTS[number]

const ROWS = {
  startSeconds: { title: `Start ${REPLICAS} replicas`, unit: 's', digits: 1 },
  startCpuSeconds: { title: 'CPU time of the start', unit: 's', digits: 1 },
  firstStartSeconds: { title: `Start ${REPLICAS} replicas, first use of the image`, unit: 's', digits: 1 },
  firstStartCpuSeconds: { title: 'CPU time of that start', unit: 's', digits: 1 },
  updateSeconds: { title: `Update them, ${UPDATE_PARALLELISM} at a time`, unit: 's', digits: 1 },
  updateCpuSeconds: { title: 'CPU time of the update', unit: 's', digits: 1 },
  failoverSeconds: { title: 'Replace the tasks of a node that is cut off', unit: 's', digits: 1 },
  loadedCpuPercent: { title: `Idle CPU of a node, with ${REPLICAS} tasks in the cluster`, unit: '% of a core',
    digits: 2 },
  emptyCpuPercent: { title: 'Idle CPU of a node, without tasks', unit: '% of a core', digits: 2 },
  loadedMegabytes: { title: `Private memory of a node, with ${REPLICAS} tasks in the cluster`, unit: 'MB', digits: 0 },
  emptyMegabytes: { title: 'Private memory of a node, without tasks', unit: 'MB', digits: 0 },
  containerMegabytes: { title: 'Private memory of each further container', unit: 'MB', digits: 2 },
  loadedFileMegabytes: { title: `Mapped files of a node, with ${REPLICAS} tasks in the cluster`, unit: 'MB',
    digits: 0 },
  emptyFileMegabytes: { title: 'Mapped files of a node, without tasks', unit: 'MB', digits: 0 },
} as const
export type Row = keyof typeof ROWS

/** One value for each round. */
export type Samples = Readonly<Record<Subject, Partial<Record<Row, number[]>>>>
export type SwarmReport = Conditions & Readonly<{ when: string; rounds: number; samples: Samples }>

function shown({ samples }: SwarmReport, subject: Subject, row: Row, of = median): string {
  return of(samples[subject][row] ?? []).toFixed(ROWS[row].digits)
}

/** Of the rounded figures, so that a reader can check it. */
function ratioOf(report: SwarmReport, row: Row): number | undefined {
  const reference = Number(shown(report, 'swarm', row))
  return reference > 0 ? Number(shown(report, 'tapmesh', row)) / reference : undefined
}

function lineOf(report: SwarmReport, row: Row): string[] {
  const [ours, theirs] = SUBJECTS.map(subject => ({
    median: shown(report, subject, row),
    low: shown(report, subject, row, values => Math.min(...values)),
    high: shown(report, subject, row, values => Math.max(...values)),
  }))
  const cells = [ours!, theirs!].map(one => report.rounds === 1 ? one.median : `${one.median} (${one.low}–${one.high})`)
  const spread = [Number(ours!.low) / Number(theirs!.high), Number(ours!.high) / Number(theirs!.low)] as const
  return [ROWS[row].title, ROWS[row].unit, ...cells, ratioCell(ratioOf(report, row), 'lower', spread)]
}

export function swarmTextOf(report: SwarmReport): string {
  const values = report.rounds === 1 ? 'in one round'
    : `in ${report.rounds} rounds. Values are medians with their ranges, and a ratio has no label if the ranges overlap`
  // A stored run may be older than a row.
  const lines = (Object.keys(ROWS) as Row[]).filter(row => row in report.samples.tapmesh).map(row =>
    lineOf(report, row)
  )
  return [`Measured on ${report.when.slice(0, 10)} ${values}.`, '', ...conditionLines(report), '',
    ...tableOf([['Metric', 'Unit', 'tapmesh', 'Swarm', 'tapmesh ÷ Swarm'], ...lines]), ''].join('\n')
}
