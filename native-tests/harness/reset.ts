// Empties a lab between two test files that share it.
import { type Client, ConflictError, type NetworkView, NotFoundError } from '../../src/api/client.ts'
import { type LabApi, untilEqual } from './cluster.ts'
import { until } from './wait.ts'

const isRemovable = ({ name, vni }: NetworkView): boolean => vni !== 0 && name !== 'ingress'

/** Removes every fault, policy, service, task, secret, config, volume and network that a test can create. */
export async function removeObjects(lab: LabApi): Promise<void> {
  await until('the objects of the previous test file are removed', async () => {
    let found = 0
    for (const node of lab.nodes) found += await removeOnce(lab.client(node))
    return found === 0
  })
  // Until then a node may still see an address of a removed task as in use.
  const clusters = await Promise.all(lab.nodes.map(node => lab.client(node).cluster()))
  for (const [id, members] of Map.groupBy(lab.nodes, (_, n) => clusters[n]?.id)) {
    if (id !== undefined) await untilEqual(lab, members)
  }
}

/** @returns how many objects the node still had */
async function removeOnce(client: Client): Promise<number> {
  let found = 0
  const removeAll = async (objects: readonly { name: string }[], remove: (name: string) => Promise<unknown>) => {
    found += objects.length
    await Promise.all(objects.map(({ name }) => remove(name).catch(error => {
      // Another node has removed it, or it is still in use: the next round tries again.
      if (!(error instanceof NotFoundError || error instanceof ConflictError)) throw error
    })))
  }
  await client.removeFaults()
  if (await client.cluster() !== null) {
    await removeAll((await client.policies()).map(({ spec }) => spec), client.removePolicy)
    await removeAll(await client.services(), client.removeService)
    await removeAll(await client.secrets(), client.removeSecret)
    await removeAll(await client.configs(), client.removeConfig)
  }
  await removeAll(await client.tasks(), name => client.removeTask(name, true))
  await removeAll(await client.volumes(), client.removeVolume)
  await removeAll((await client.networks()).filter(isRemovable), client.removeNetwork)
  return found
}
