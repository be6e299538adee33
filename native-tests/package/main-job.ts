// The main use of tapmesh, on two hosts where it is installed: a cluster, a network, and tasks that ping each other and
// exchange HTTP requests.
import type { Test } from 'tap'
import { until } from '../harness/wait.ts'

const NETWORK = 'shared'

export type InstalledHost = Readonly<{
  /** Runs a command on this host that must succeed, and returns its stdout. */
  out: (...command: string[]) => Promise<string>
  /** The tapmesh executable on this host, whose daemon is running. */
  command: string
}>

/** @param address of the first host, as the second one reaches it */
export async function mainJob(t: Test, first: InstalledHost, second: InstalledHost,
  address: string): Promise<void> {
  const on = ({ out, command }: InstalledHost) => (...words: string[]) => out(command, ...words)
  const [one, two] = [on(first), on(second)]
  await one('init', '--cluster', 'main-job')
  const token = (await one('join-token', '-q', 'manager')).trim()
  await two('join', '--token', token, `${address}:7946`)
  await one('network', 'create', NETWORK)
  await until('the other node has the network', async () =>
    (await two('network', 'ls')).includes(NETWORK))
  await one('run', '-d', '--name', 'asker', '--network', NETWORK, '--', 'sleep', '1000')
  await two('run', '-d', '--name', 'web', '--network', NETWORK, '--', second.command, 'whoami')
  const [ip = ''] = /\b10\.\d+\.\d+\.\d+/.exec(await two('inspect', 'web')) ?? []
  const page = await until('the page is there', () =>
    one('exec', 'asker', '--', 'curl', '-s', '--max-time', '10', `http://${ip}/`).catch(() => null))
  t.match(await one('exec', 'asker', '--', 'ping', '-c1', '-W60', ip), ' 0% packet loss')
  t.match(page, `IP: ${ip}\n`)
}
