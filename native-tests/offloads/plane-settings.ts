// The `plane` section of a node's configuration.
import { readFileSync, writeFileSync } from 'node:fs'
import type { Config } from '../../src/daemon/common/config.ts'
import type { Lab } from '../harness/lab.ts'

export const FEATURES = ['tcpSegmentation', 'udpSegmentation', 'udpSegment', 'udpGro', 'multiQueue', 'uringReads',
  'uringWrites'] as const
export type Feature = typeof FEATURES[number]

/** Restarts a daemon with these settings, and the defaults for all others. `how` ends the running one. */
export async function restartWith(lab: Lab, node: string, plane: Partial<Config['plane']>,
  how: 'stop' | 'kill' = 'stop'): Promise<void> {
  await lab.daemon(node, how)
  await startWith(lab, node, plane)
}

/** The same for a daemon that is not running. */
export async function startWith(lab: Lab, node: string, plane: Partial<Config['plane']>): Promise<void> {
  const path = lab.path(node, '/etc/tapmesh/tapmesh.yaml')
  writeFileSync(path, `${readFileSync(path, 'utf8').replace(/^plane: .*\n/m, '')}plane: ${JSON.stringify(plane)}\n`)
  await lab.daemon(node, 'start')
}

export function restartWithout(lab: Lab, node: string, off: readonly Feature[]): Promise<void> {
  return restartWith(lab, node, Object.fromEntries(off.map(feature => [feature, false])))
}
