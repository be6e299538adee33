// What it costs to start the packaged daemon, alone and without tasks.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { Lab, ROOT } from '../../native-tests/harness/lab.ts'
import { exec } from '../../src/base/exec.ts'
import { BenchError } from '../common/hosts.ts'
import { median } from '../common/statistics.ts'
import { cpuMs, residentMegabytes } from './daemon-costs.ts'
import type { Figures, Measurement } from './measurement.ts'

const STARTS = 3
/** The daemon does some of its startup work after its API responds. */
const SETTLE_MS = 500
const BUILD_MS_MAX = 120_000

let packaged: Promise<string> | undefined

async function packageOwnTree(): Promise<string> {
  const tree = mkdtempSync(join(tmpdir(), 'tapmesh-tree-'))
  process.on('exit', () => rmSync(tree, { recursive: true, force: true }))
  const { code, stderr } = await exec([join(ROOT, 'scripts', 'package'), 'tree', '--out', tree], BUILD_MS_MAX)
  if (code !== 0) throw new BenchError(`cannot package this tree: ${stderr.trim()}`)
  return tree
}

/** This tree as a package; another tree as it is. */
export async function asPackaged(tree: string): Promise<string> {
  return tree === ROOT ? packaged ??= packageOwnTree() : tree
}

async function measure(tree: string): Promise<Figures> {
  const lab = new Lab({ nodes: 1, timers: false, tree })
  const starts: { cpuMs: number; megabytes: number }[] = []
  try {
    await lab.up() // fills the compile cache
    while (starts.length < STARTS) {
      await lab.daemon('node1', 'stop')
      await lab.daemon('node1', 'start')
      await pause(SETTLE_MS)
      starts.push({ cpuMs: cpuMs(lab), megabytes: residentMegabytes(lab) })
    }
  } finally {
    await lab.down()
  }
  return { startCpuMs: median(starts.map(one => one.cpuMs)), megabytes: median(starts.map(one => one.megabytes)) }
}

export const start: Measurement = {
  name: 'start',
  about: 'CPU time to start this tree as a package, and memory afterward; --against runs its tree as it is',
  run: async tree => measure(await asPackaged(tree)),
  targets: (own, other) => [
    { what: 'resident memory, in MB', value: own.megabytes!, max: 122 },
    ...other === undefined ? [] : [{ what: 'CPU time to start, against the other tree',
      value: own.startCpuMs! / other.startCpuMs!, max: 0.7 }],
  ],
}
