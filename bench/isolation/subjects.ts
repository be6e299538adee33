// The subjects of bench/queueing. Each connects a pair of tasks for bulk traffic, and another pair on another network.
import { pinned, placeHost } from '../applications/conditions.ts'
import { withSessions } from '../applications/deployment.ts'
import { addContainer, addOverlay } from '../applications/kernel.ts'
import { type Host, type Hosts, waitUntil } from '../common/hosts.ts'
import { leaveUnpaced, onBoth } from '../tunnel/subjects.ts'
import { commandOf, startCluster, version } from '../tunnel/tapmesh.ts'
import { type Pair, startReceiver } from './traffic.ts'

export type Tasks = Readonly<{ bulk: Pair; light: Pair }>
type Connect = (network: number, isEncrypted: boolean) => Promise<Pair>

export type Subject = Readonly<{
  name: string
  version(): Promise<string>
  start(hosts: Hosts['pair']): Promise<Connect>
}>

const READY_TIMEOUT_MS = 30_000

/** Without br_netfilter. It is the reference of the encrypted rows too, but never encrypts. */
export const kernel: Subject = {
  name: 'kernel',
  version: async () => '',
  start: async hosts => async network => {
    const overlay = await addOverlay(hosts, network)
    return onBoth(hosts, async host => {
      const end = { host, netns: `task${network}`, address: `${overlay.prefix}.${host.index}` }
      await addContainer(host, overlay, end.netns, end.address)
      return end
    })
  },
}

export function tapmesh(name: string, tree: string): Subject {
  const run = (host: Host, ...args: string[]): Promise<string> => host.run([commandOf(tree), ...args])
  return {
    name,
    version: () => version(tree),
    async start(hosts) {
      await startCluster(hosts, tree)
      return async (network, isEncrypted) => {
        const options = ['--subnet', `10.77.${network}.0/24`, ...isEncrypted ? ['--opt', 'encrypted'] : []]
        await run(hosts[0], 'network', 'create', ...options, `net${network}`)
        return onBoth(hosts, async host => {
          const [task, address] = [`${host.name}-${network}`, `10.77.${network}.20${host.index}`]
          await run(host, 'run', '-d', '--name', task, '--network', `net${network},ip=${address}`)
          return { host, netns: `tm-${task}`, address }
        })
      }
    },
  }
}

/** Returns the tasks for each of `encryptions`, with one core for each host. */
export async function deploy(subject: Subject, hosts: Hosts['pair'],
  encryptions: ReadonlySet<boolean>): Promise<Map<boolean, Tasks>> {
  const connect = await subject.start([withSessions(hosts[0]), withSessions(hosts[1])])
  const tasks = new Map<boolean, Tasks>()
  let networks = 0
  for (const isEncrypted of encryptions) {
    const bulk = await prepare(await connect(++networks, isEncrypted), hosts)
    const light = await prepare(await connect(++networks, isEncrypted), hosts)
    await startReceiver(bulk)
    tasks.set(isEncrypted, { bulk, light })
  }
  for (const host of hosts) await placeHost(host, 'separate')
  return tasks
}

async function prepare([from, to]: Pair, [one, two]: Hosts['pair']): Promise<Pair> {
  for (const { host, netns } of [from, to]) await leaveUnpaced(host, netns)
  await waitUntil(() => one.run(['ping', '-c1', '-W1', to.address], from.netns).then(() => true, () => false),
    READY_TIMEOUT_MS, `ping to ${to.address}`)
  return [{ ...from, host: pinned(one, 'separate') }, { ...to, host: pinned(two, 'separate') }]
}
