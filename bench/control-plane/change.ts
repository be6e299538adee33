// The CPU time of one change of a row on a manager of a large cluster, against one of a tenth of the size.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Figures, Measurement } from './measurement.ts'

const NODES = 500

async function measure(tree: string, nodes: number, size: string): Promise<Figures> {
  const { stderr, stdout } = await promisify(execFile)(process.execPath,
    ['--expose-gc', join(import.meta.dirname, 'change-manager.ts'), tree, String(nodes)])
  process.stderr.write(stderr)
  return Object.fromEntries(Object.entries(JSON.parse(stdout) as Figures).map(([name, value]) => [size + name, value]))
}

export const change: Measurement = {
  name: 'change',
  about: `CPU for one change among ${NODES} nodes, ${10 * NODES} services and ${100 * NODES} tasks, and at a tenth`,
  run: async (tree, scaled) => ({
    ...await measure(tree, Math.max(2, scaled(NODES / 10)), 'small'),
    ...await measure(tree, Math.max(2, scaled(NODES)), 'large'),
  }),
  targets: own => [{ what: 'large against small', value: own['largeChangeUs']! / own['smallChangeUs']!, max: 2 }],
}
