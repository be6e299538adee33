// Copies secrets from the running tasks of this node. Their content passes only through memory and sockets.
//
// Only a manager can create a secret. A worker sends it, over an encrypted network, to a relay on the manager.
import { once } from 'node:events'
import { closeSync, constants, openSync, readFileSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { ConflictError, LimitError, messageOf } from '../../../../base/errors.ts'
import { parseJson } from '../../../../base/parse-json.ts'
import { readAtMost } from '../../../../base/read-stream.ts'
import type { Client } from '../../../client.ts'
import { contentCreate } from '../../../schema/schema.ts'
import type { Labels } from '../engine.ts'
import { waitFor } from '../wait.ts'
import type { Host } from './host.ts'

/** The relay has a network namespace of its own. */
export const RELAY_PORT = 7000
/** It ends by itself if the command was killed. */
const RELAY_MS_MAX = 600_000
const RELAY_IDLE_MS_MAX = 30_000
const MESSAGE_BYTES_MAX = 1 << 20
const STORED = 'stored'

export type HeldSecret = Readonly<{ id: string; name: string; labels: Labels; container: string; isPresent: boolean }>
export type Relay = Readonly<{ host: string; port: number }>
export type SecretsRequest = Readonly<{ secrets: readonly HeldSecret[]; dryRun: boolean; relay?: Relay | undefined }>
type Content = Readonly<{ name: string; labels: Labels; data: string; dryRun: boolean }>

export async function copySecrets(host: Host, { dryRun, relay, secrets }: SecretsRequest): Promise<void> {
  const isManager = (await host.client.nodes()).some(({ role, self }) => self && role === 'manager')
  for (const secret of secrets) {
    const { labels, name } = secret
    if (!dryRun) host.progress(`Copying secret ${name}`)
    const content = { name, labels, dryRun, data: (await readSecret(host, secret)).toString('base64') }
    if (relay !== undefined) await send(relay, content)
    else if (isManager || !dryRun) await store(host.client, content)
  }
}

/**
 * The engine mounts a file that is named after the secret's ID. The container controls the path to that mount and could
 * redirect it to a file of the host, so the opened file must prove to be on the mount.
 */
async function readSecret({ engine, proc }: Host, { container, id, name }: HeldSecret): Promise<Buffer> {
  const unreadable = (cause: string): ConflictError =>
    new ConflictError(`cannot read secret "${name}" from container ${container.slice(0, 12)}: ${cause}`)
  const { State: { Pid } } = await engine.json<{ State: { Pid: number } }>(`/containers/${container}/json`)
  if (Pid === 0) throw unreadable('it has exited')
  // proc_pid_mountinfo(5): the mount ID, and in fields 4 and 5 the source and the mount point, with octal escapes.
  const [mountId, , , , point] = readFileSync(`${proc}/${Pid}/mountinfo`, 'utf8').split('\n')
    .map(line => line.split(' ')).find(fields => fields[3]?.endsWith(`/${id}`)) ?? []
  if (point === undefined) throw unreadable('it is not mounted')
  const path = point.replaceAll(/\\([0-7]{3})/g, (_, digits: string) => String.fromCharCode(parseInt(digits, 8)))
  const fd = openSync(`${proc}/${Pid}/root${path}`, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  try {
    const [, opened] = /^mnt_id:\s*(\d+)$/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8')) ?? []
    if (opened !== mountId) throw unreadable(`another file hides it at ${path}`)
    return readFileSync(fd)
  } finally {
    closeSync(fd)
  }
}

async function store(client: Client, content: Content): Promise<void> {
  await client.createSecret({ ...content, keep: true }).catch((error: unknown) => {
    throw new ConflictError(`cannot copy secret "${content.name}": ${messageOf(error)}`)
  })
}

async function send(relay: Relay, content: Content): Promise<void> {
  let response = ''
  await waitFor(async () => {
    const socket = connect(relay)
    socket.setTimeout(RELAY_IDLE_MS_MAX, () => socket.destroy(new Error('timeout')))
    try {
      response = await text(socket.end(JSON.stringify(content)))
    } catch (error) {
      return `cannot reach the manager through the overlay (${messageOf(error)}; run \`tapmesh doctor\`)`
    }
    return response === '' ? 'the manager does not respond' : undefined
  })
  if (response !== STORED) throw new ConflictError(response)
}

/** Stores the secrets with these names, and no others. */
export function makeRelay(client: Client, names: readonly string[]): ReturnType<typeof createServer> {
  const receive = async (socket: Socket): Promise<string> => {
    const message = await readAtMost(socket.iterator({ destroyOnReturn: false }), MESSAGE_BYTES_MAX,
      () => new LimitError('the secret is too large'))
    const content = parseJson(message.toString(), contentCreate)
    if (content === null || !names.includes(content.name)) return 'the manager does not expect this secret'
    await store(client, { name: content.name, labels: content.labels, data: content.data,
      dryRun: content.dryRun === true })
    return STORED
  }
  return createServer({ allowHalfOpen: true }, socket => {
    socket.on('error', () => {}).setTimeout(RELAY_IDLE_MS_MAX, () => socket.destroy())
    void receive(socket).catch(messageOf).then(response => socket.end(response))
  })
}

export async function relaySecrets({ client }: Host, { names }: Readonly<{ names: readonly string[] }>): Promise<void> {
  const server = makeRelay(client, names).listen(RELAY_PORT, '0.0.0.0')
  await once(server, 'listening')
  await delay(RELAY_MS_MAX)
  server.close()
}
