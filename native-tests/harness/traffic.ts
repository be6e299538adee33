// Traffic as a user makes it: ping, curl, iperf3.
import type { Lab } from './lab.ts'
import type { Running } from './running.ts'
import { DEADLINE_MS, until } from './wait.ts'

const DEADLINE_SECONDS = String(DEADLINE_MS / 1000)
/** Options of ping(8) for one request that is expected to be answered. */
export const ONE_REPLY: readonly string[] = ['-c1', `-W${DEADLINE_SECONDS}`]

export type Pinged = { sent: number; received: number; text: string }

/**
 * Sends echo requests; by default one, whose reply is awaited until the deadline.
 * @param options of ping(8). Where no reply is expected, pass `-c1 -W1`.
 */
export async function ping(lab: Lab, where: string, target: string,
  ...options: string[]): Promise<Pinged> {
  const words = options.length === 0 ? ONE_REPLY : options
  const { stdout, stderr } = await lab.run(where, 'ping', '-n', ...words, target)
  const counted = /(\d+) packets transmitted, (\d+) received/.exec(stdout)
  return {
    sent: Number(counted?.[1] ?? 0), received: Number(counted?.[2] ?? 0), text: stdout + stderr,
  }
}

/**
 * Sends `count` echo requests, each after the reply to the previous one, and stops at the first that is lost.
 * `ping -c COUNT` waits only two round trips for its last reply, whatever `-W` is.
 */
export async function pingEach(lab: Lab, where: string, target: string, count: number,
  ...options: string[]): Promise<Pinged> {
  const { stdout, stderr } = await lab.run(where, 'sh', '-c', 'for n in $(seq "$0"); do "$@" || exit; done',
    String(count), 'ping', '-n', ...ONE_REPLY, ...options, target)
  const occurrences = (text: string): number => stdout.split(text).length - 1
  return { sent: occurrences('1 packets transmitted'), received: occurrences(', 1 received'), text: stdout + stderr }
}

/** Wait until a ping is answered. */
export async function untilReached(lab: Lab, where: string, target: string): Promise<void> {
  await until(`${where} reaches ${target}`, async () =>
    (await ping(lab, where, target, '-c1', '-W1')).received === 1)
}

/** Wait until a program there listens on a TCP port. A task answers pings long before. */
export async function untilListens(lab: Lab, where: string, port: number): Promise<void> {
  await until(`${where} listens on port ${port}`, async () => await lab.out(where, 'ss', '-Hltn', `sport = :${port}`) !== '')
}

/** The body that a URL answers with. */
export function curl(lab: Lab, where: string, ...words: string[]): Promise<string> {
  return lab.out(where, 'curl', '-sS', '--fail', '--max-time', DEADLINE_SECONDS, ...words)
}

const iperfServers = new Set<Running>()

/** An iperf3 server, ready for clients until it is stopped. */
export async function iperfServer(lab: Lab, where: string): Promise<Running> {
  const server = lab.start(where, 'iperf3', '--server', '--forceflush')
  await until(`iperf3 server in ${where}`, () => server.stdout.includes('Server listening'))
  iperfServers.add(server)
  void server.ended.then(() => iperfServers.delete(server))
  return server
}

type Sum = { bytes: number; bits_per_second: number }
export type Iperf = {
  start: { connected: { local_port: number }[] }
  end: {
    sum_sent: Sum
    sum_received: Sum
    /** With UDP only. */
    sum?: Sum & { packets: number; lost_packets: number }
  }
}

/**
 * While any `iperfServer` runs, `target` must be one of them.
 * @param words options of the client, as `['-n', '10M', '-R']`
 */
export async function iperf(lab: Lab, where: string, target: string,
  ...words: string[]): Promise<Iperf> {
  const offsets = [...iperfServers].map(server => [server, server.stdout.length] as const)
  const { stdout } = await lab.run(where, 'iperf3', '--json', '--client', target, ...words)
  const result = JSON.parse(stdout) as Iperf & { error?: string }
  if (result.error !== undefined) throw new Error(`iperf3: ${result.error}`)
  // After each run a server reopens its socket, and refuses clients until it has.
  const port = result.start.connected[0]!.local_port
  const listensAgain = new RegExp(`connected to \\S+ port ${port}\\n[^]*Server listening`)
  await until('the iperf3 server listens again', () => iperfServers.size === 0
    || offsets.some(([server, offset]) => listensAgain.test(server.stdout.slice(offset))))
  return result
}
