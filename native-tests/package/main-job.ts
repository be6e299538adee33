// What tapmesh is for, between two hosts on which it has been installed: a cluster, a network, and
// tasks that ping each other and ask each other for a page.
import type { Test } from 'tap'
import { until } from '../harness/wait.ts'

const NETWORK = 'shared'

export type InstalledHost = Readonly<{
  /** Run a command of this host that must not fail; answers its stdout. */
  out: (...command: string[]) => Promise<string>
  /** What starts tapmesh there; its daemon answers. */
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
