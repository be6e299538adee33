// A task with a shared volume, on a node whose disk stops working. Whole daemons in simulated time.
import test from 'ava'
import { DiskCluster } from '../../../api/simulation/disk-cluster.test-kit.ts'
import { DISK_FAULTS } from '../../../api/simulation/disk.test-kit.ts'
import { runHistory, stepsIn } from '../../../api/simulation/history.test-kit.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { startListeners } from '../../fake-kernel/processes.test-kit.ts'

const NFS = 'volume-opt=type=nfs,volume-opt=device=:/export,volume-opt=o=addr=192.0.2.9'

type Case = Readonly<{
  fault: string
  /** The service whose task exits when the fault starts. A node notices the fault when it has a row to write. */
  crashed?: 'db' | 'other'
  seconds?: number
  partitionRule?: string
  options?: string
  isExternal?: boolean
}>

/** Returns the nodes with a process of the service, each time that has changed, up to the repair and after it. */
async function writersAfter(steps: readonly string[]): Promise<string[]> {
  const seen: string[] = []
  class Writers {
    readonly #cluster: DiskCluster

    constructor(cluster: DiskCluster) {
      this.#cluster = cluster
      startListeners.add(this.#afterStart)
    }

    async check({ words }: { words: readonly string[] }): Promise<string[]> {
      if (words[0] === '!wait') this.#note()
      if (words[0] === '!repair-disk') seen.push('repair')
      return []
    }

    close(): void {
      startListeners.delete(this.#afterStart)
    }

    readonly #afterStart = (): void => queueMicrotask(() => this.#note())

    #note(): void {
      const nodes = this.#cluster.hosts.flatMap(({ name, processes }) =>
        processes.filter(({ directory }) => readOrEmpty(`${directory}/mounts`).includes('/mnt')).map(() => name)
      ).join()
      if (nodes !== '' && nodes !== seen.findLast(one => one !== 'repair')) seen.push(nodes)
    }
  }
  const { transcript, violation } = await runHistory({ Cluster: DiskCluster, checkers: [Writers] }, 1, () => steps)
  if (violation !== null) throw new Error(`${violation}\n${transcript.join('\n')}`)
  return seen
}

function writersIn(
  { crashed = 'other', fault, isExternal = false, options = '', partitionRule = 'majority', seconds = 60 }: Case,
): Promise<string[]> {
  const creations = ['node2', 'node3'].map(node =>
    `${node}: volume create ${NFS.replaceAll(/,?volume-opt=/g, ' -o ').trim()} data`
  )
  return writersAfter(stepsIn(`
    node2: !join manager
    node3: !join manager
    node1: !settle
    node1: cluster update --on-partition ${partitionRule}
    node1: node update --availability pause node1
    node1: node update --availability pause node2
    ${isExternal ? creations.join('\n') : 'node1: !wait 0'}
    node1: service create -d --name db --mount src=data,dst=/mnt${isExternal ? '' : `,${NFS}`} ${options}-- sleep 600
    node1: service create -d --name other -- sleep 600
    node1: !wait 6
    node1: node update --availability active node2
    node3: !break-disk ${fault}
    node3: !crash-task ${crashed}
    node1: !wait ${seconds}
    node3: !repair-disk
    node1: !wait 30`))
}

const REPLACED = ['node3', 'node2', 'repair']

for (const fault of DISK_FAULTS) {
  test.serial(`${fault}: a writer exits before its replacement starts`, async t => {
    t.deepEqual(await writersIn({ fault }), REPLACED)
  })

  test.serial(`${fault}: a start that waits for the disk neither delays the replacement nor joins it`, async t => {
    t.deepEqual(await writersIn({ fault, crashed: 'db' }), REPLACED)
  })
}

test.serial('an external volume has one writer too, also without the majority rule', async t => {
  t.deepEqual(await writersIn({ fault: 'hang', isExternal: true, partitionRule: 'continue' }), REPLACED)
})

test.serial('a disk that recovers while the writer stops lets no second one start', async t => {
  t.deepEqual(await writersIn({ fault: 'hang', seconds: 26 }), ['node3', 'repair', 'node2'])
})

for (const options of ['--on-node-loss wait ', '--constraint node.hostname==node3 ']) {
  test.serial(`with ${options}the writer stays`, async t => {
    t.deepEqual(await writersIn({ fault: 'hang', options }), ['node3', 'repair'])
  })
}

test.serial('after all disks have hung, the writer stays on a node that recovers some seconds later', async t => {
  const nodes = ['node1', 'node2', 'node3']
  const seen = await writersAfter(stepsIn(`
    node2: !join manager
    node3: !join manager
    node1: !settle
    node1: service create -d --name other --mode global -- sleep 600
    node1: service create -d --name db --mount src=data,dst=/mnt,${NFS} --constraint node.hostname==node3 -- sleep 600
    node1: !wait 6
    node1: service update -d --constraint-rm node.hostname==node3 db
    node1: !wait 6
    ${nodes.map(node => `${node}: !break-disk hang\n${node}: !crash-task other`).join('\n')}
    node1: !wait 30
    node1: !repair-disk
    node2: !repair-disk
    node1: !wait 3
    node3: !repair-disk
    node1: !wait 20`))
  t.deepEqual(seen.filter(one => one !== 'repair'), ['node3'])
})
