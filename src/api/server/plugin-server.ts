// The socket through which Docker Engine calls its driver. engines/docker.ts implements the calls.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { TapmeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { LogOnce } from '../../base/log-once.ts'
import type { Config } from '../../daemon/common/config.ts'
import type { EngineEndpoints } from '../../daemon/runtime/engines/endpoints.ts'
import type { Control } from '../../daemon/control.ts'
import { type DockerDriver, errorText, makeDockerDriver } from '../engines/docker.ts'
import { nameOfContainer } from '../engines/docker-names.ts'
import { createServer } from '../node-http.ts'
import { answer, readJson } from '../http/http.ts'
import { close, listen, refuseIfAnswered } from '../http/listener.ts'

/** The engine opens a connection for each container that is starting or stopping. */
const CONNECTIONS_MAX = 256
export const PLUGIN_BODY_OCTETS_MAX = 1 << 20
const CONTENT_TYPE = 'application/vnd.docker.plugins.v1.1+json'

export type PluginParts = Readonly<{
  settings: Config['docker'] & { plugin: string }
  control: Pick<Control, 'durably' | 'networks'>
  engines: EngineEndpoints
  log: Log
}>

/**
 * Checks that the socket is free, or was left by a process that has exited.
 * @throws ConflictError
 */
export function checkPluginSocket(plugin: string): Promise<void> {
  return refuseIfAnswered(plugin, async () =>
    `docker.plugin: ${plugin} is already in use; stop the other plugin or choose another name`)
}

export async function startPluginServer({ control, engines, log, settings }: PluginParts): Promise<{ close(): Promise<void> }> {
  const { engine, plugin } = settings
  await checkPluginSocket(plugin)
  const once = new LogOnce()
  const driver = makeDockerDriver({
    networks: () => control.networks(),
    hold: (...words) => engines.hold(...words),
    release: (...words) => engines.release(...words),
    claim: (...words) => engines.claim(...words),
    handOver: (...words) => engines.handOver(...words),
    leave: id => engines.leave(id),
    remove: id => engines.remove(id),
    nameOf: async (network, endpoint) => {
      try {
        const name = await nameOfContainer(engine, network, endpoint)
        once.forget(engine)
        return name
      } catch (error) {
        const errno = error instanceof TapmeshError ? error.facts['errno'] : String(error)
        if (once.isNew(engine)) {
          log.warn({ engine, errno },
            'cannot get container names from docker.engine; naming tasks after their endpoint ID')
        }
        return undefined
      }
    },
  })
  const durable: DockerDriver = (...call) => control.durably(() => driver(...call))
  const server = createServer((request, response) => void exchange(durable, request, response, log))
  await listen(server, plugin, CONNECTIONS_MAX, log)
  log.info({ plugin }, 'Docker plugin ready')
  return { close: () => close(server) }
}

async function exchange(driver: DockerDriver, request: IncomingMessage, response: ServerResponse, log: Log): Promise<void> {
  const name = (request.url ?? '').slice(1)
  const say = (status: number, body: object): void => {
    // If a reused connection closed during a later call, the engine would repeat that call without its body.
    response.setHeader('connection', 'close')
    if (!response.destroyed) answer(response, status, body, CONTENT_TYPE)
  }
  try {
    const result = request.method === 'POST' ? await driver(name, await readJson(request, PLUGIN_BODY_OCTETS_MAX)) : undefined
    if (result === undefined) say(404, { Err: `unsupported plugin call ${request.method} /${name}`.slice(0, 200) })
    else say(200, result)
  } catch (err) {
    if (err instanceof TapmeshError) log.info({ call: name, err }, 'Docker plugin request rejected')
    else log.error({ call: name, err }, 'Docker plugin request failed')
    const text = errorText(err)
    say(200, { Err: text, Error: text }) // network drivers use the first field, IPAM drivers the second
  }
}
