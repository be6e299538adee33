// Measures what a daemon retains. Its resident size cannot show that: it depends on when the garbage collector last ran.
import { evaluateIn } from './inspector.ts'
import type { Lab } from './lab.ts'

/** KiB of the main thread's heap and buffers after a full collection. */
export async function liveMemoryKb(lab: Lab, node: string): Promise<number> {
  const { external, heapUsed } = await evaluateIn<NodeJS.MemoryUsage>(lab, node, 'process.memoryUsage()',
    'HeapProfiler.collectGarbage')
  return Math.round((heapUsed + external) / 1024)
}
