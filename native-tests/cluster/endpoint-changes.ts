// Scenarios with endpoint rows, for shared-networks.gate.test.ts.
import { rowsOf } from '../harness/cluster.ts'
import type { Lab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

type Change = { at: string; change: string; name: string; detail: { writtenAt: string } | null }

/** Waits until node1 has `count` endpoints, each with an address of its own. */
export async function untilAddressesDiffer(lab: Lab, count: number): Promise<void> {
  await until('all addresses differ', async () => {
    const rows = (await rowsOf(lab, 'node1', 'endpoint')).filter(row => !row.deleted)
    const addresses = rows.map(row => (row.value as { address: string }).address)
    return rows.length === count && new Set(addresses).size === count
  })
}

/**
 * Starts `count` tasks on node2, and waits until `cluster watch` on node1 and node3 has reported each.
 * @returns for each report, the milliseconds since the row was written
 */
export async function watchNewEndpoints(lab: Lab, network: string, count: number): Promise<number[]> {
  const watches = ['node1', 'node3'].map(node => lab.start(node, 'tapmesh', 'cluster', 'watch', '--json'))
  // The command prints nothing when it has connected, so node2 writes rows until both have reported one.
  let round = 0
  await until('both watch', async () => {
    await lab.client('node2').updateNode('node2', { labelsAdd: { round: String(round++) } })
    return watches.every(watch => watch.stdout !== '')
  })
  const ids: string[] = []
  for (let n = 0; n < count; n++) ids.push(await lab.bareTask('node2', `c${n}`, network))
  const keys = await until('node1 has all their rows', async () => {
    const rows = (await rowsOf(lab, 'node1', 'endpoint'))
      .filter(({ value }) => ids.includes((value as { taskId?: string } | null)?.taskId ?? ''))
    return rows.length === count && rows.map(({ key }) => key)
  })
  const delaysMs: number[] = []
  for (const watch of watches) {
    for (const key of keys) {
      const { at, detail } = await until(`endpoint ${key} is reported`, () =>
        watch.stdout.split('\n').slice(0, -1).map(line => JSON.parse(line) as Change)
          .find(({ change, name }) => change === 'set' && name === `endpoint/${key}`))
      delaysMs.push(Date.parse(at) - Date.parse(detail!.writtenAt))
    }
    await watch.stop()
  }
  return delaysMs
}
