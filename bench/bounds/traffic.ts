// The servers of bench/run --check, and the TCP load on each path to them.
import { CLIENT, createService } from '../../native-tests/forwarding/dual-stack-service.ts'
import { deploy, untilBalanced } from '../../native-tests/harness/deploy.ts'
import { FAMILIES } from '../../native-tests/harness/families.ts'
import type { Lab } from '../../native-tests/harness/lab.ts'
import { untilListens } from '../../native-tests/harness/traffic.ts'
import { PORT } from '../balancer/connect.ts'
import { compile, programOf } from '../common/compile.ts'

export const LOADS = ['throughput', 'connections'] as const
export type Load = typeof LOADS[number]
export type Path = 'direct' | 'VIP' | 'published' | 'egress'
/** The server's address on each path. */
export type Targets = Readonly<Record<Path, string>>

export const UNITS: Readonly<Record<Load, string>> = { throughput: 'Gbit/s', connections: 'connections/s' }
const PROGRAM = programOf('connect')
const CONCURRENT_CONNECTIONS = '64'

export async function startServers(lab: Lab): Promise<Targets> {
  await compile('balancer/connect')
  const command = [PROGRAM, 'serve', PORT, '::']
  const port = Number(PORT)
  const { direct, VIP } = await createService(lab, port, command)
  lab.start('client', ...command)
  await untilListens(lab, 'client', port)
  const ports = [{ published: port, target: port }]
  await deploy(lab, { name: 'published', command, constraints: ['node.hostname==node2'], ports }, port)
  await untilBalanced(lab, 'published', 'ingress', 1)
  return { direct, VIP, published: FAMILIES[0].ofNode('node1'), egress: FAMILIES[0].client }
}

/** @returns the rate in the unit of `load` */
export async function measureRate(lab: Lab, targets: Targets, path: Path, load: Load,
  seconds: number): Promise<number> {
  const run = async <T>(...args: string[]): Promise<T> =>
    JSON.parse(await lab.out(path === 'published' ? 'client' : CLIENT, PROGRAM, ...args, String(seconds)))
  if (load === 'connections') {
    return (await run<{ perSecond: number }>('many', targets[path], PORT, CONCURRENT_CONNECTIONS)).perSecond
  }
  const sent = await run<{ octets: number; seconds: number }>('bulk', targets[path], PORT)
  return sent.octets * 8 / 1e9 / sent.seconds
}
