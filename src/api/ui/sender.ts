// Sends one packet for a trace in the web UI, so that the user sees a result at once: a ping, or a connection that is
// closed as soon as it is established. It sends only from this host, and only within the cluster.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Client } from '../client.ts'
import { type Place, SELF, type TaskItem, type View } from './model.ts'

const CONNECT_TIMEOUT_MS = 5000
/**
 * A script for this process's Node binary, run in another network namespace. It fails only if nothing could be sent.
 */
const CONNECT = `const socket = require('node:net').connect({ host: process.argv[1], port: Number(process.argv[2]) })
socket.setTimeout(${CONNECT_TIMEOUT_MS}, () => socket.destroy()).on('connect', () => socket.end())
  .on('error', ({ code }) => process.exit(['ENETUNREACH', 'EADDRNOTAVAIL'].includes(code) ? 1 : 0))`

export type Wanted = Readonly<{ from?: string; to?: string; protocol?: string; port?: number }>

/** @returns whether this node could send the packet */
export async function sendOne(client: Client, view: View, wanted: Wanted): Promise<boolean> {
  const { from = '', port, protocol = 'icmp', to = '' } = wanted
  const sender = senderOf(view, from, to)
  const target = addressOf(view, to, sender)
  if (target === null || (from !== '' && (sender === null || target.isNode))) return false
  if (protocol === 'icmp' && sender !== null && !target.isNode) {
    await client.ping(target.address, { from: sender.label, count: 1 })
    return true
  }
  if (protocol !== 'tcp') return false
  const task = target.isNode ? null : (await client.tasks()).find(({ name }) => name === sender?.name)
  if (task === undefined) return false
  const words = [...enter(client.socketPath, task?.netns ?? null), process.execPath, '-e', CONNECT, target.address,
    String(port ?? target.port)]
  await promisify(execFile)(words[0]!, words.slice(1), { timeout: 2 * CONNECT_TIMEOUT_MS })
  return true
}

/**
 * The command prefix that enters a task's namespace or the daemon's. The latter may differ from this process's, as in
 * the lab.
 */
function enter(socketPath: string, netns: string | null): string[] {
  const [root = '', pid] = /^\/proc\/(\d+)\/root(?=\/)/.exec(socketPath) ?? []
  if (netns !== null) return ['nsenter', `--net=${root}/run/netns/${netns}`, '--']
  return pid === undefined ? [] : ['nsenter', `--net=/proc/${pid}/ns/net`, '--']
}

type Sender = Readonly<{ label: string; name: string; networks: ReadonlySet<string> }>

/**
 * A task of this node: the named one, or one that shares a network with the destination, preferably a standalone task.
 */
function senderOf({ about, networks, services, tasks }: View, from: string, to: string): Sender | null {
  const node = about.get(SELF)?.node
  const there = services.get(to)?.vips ?? [...tasks.values()].find(({ label }) => label === to)?.places
    ?? placesAt(tasks, to)
  const isFit = (task: TaskItem): boolean => task.node === node && (from === '' ? task.label !== to
    && task.places.some(({ network }) => isPlain(networks, network) && there.some(one => one.network === network))
    : task.label === from || task.service === from)
  const found = [...tasks].filter(([, task]) => isFit(task))
    .sort(([, a], [, b]) => Number(a.service !== '') - Number(b.service !== ''))[0]
  if (found === undefined) return null
  const [key, { label, places }] = found
  return { label, name: key.split(' ')[0]!, networks: new Set(places.map(({ network }) => network)) }
}

type Target = Readonly<{ address: string; port: number; isNode: boolean }>

const HTTP_PORT = 80

/** Returns null for a destination outside the cluster, to which nothing is sent. */
function addressOf({ floating, networks, nodes, services, tasks }: View, to: string,
  sender: Sender | null): Target | null {
  if (floating.get(to)?.node) return { address: to, port: HTTP_PORT, isNode: true }
  for (const [name, { address, address6 }] of nodes) {
    if (to === address6) return { address: to, port: HTTP_PORT, isNode: true }
    if (to === address || to === name) return { address, port: HTTP_PORT, isNode: true }
  }
  const service = services.get(to)
  const places = service?.vips ?? [...tasks.values()].find(({ label }) => label === to)?.places
    ?? placesAt(tasks, to)
  const place = places.find(({ network }) => isPlain(networks, network) && sender?.networks.has(network) === true)
  return place === undefined ? null
    : { address: place.address6 === to ? to : place.address, port: service?.ports[0]?.target ?? HTTP_PORT, isNode: false }
}

function placesAt(tasks: View['tasks'], to: string): Place[] {
  return [...tasks.values()].flatMap(one => one.places).filter(({ address, address6 }) => [address, address6].includes(to))
}

function isPlain(networks: View['networks'], name: string): boolean {
  return networks.get(name)?.isIngress === false
}
