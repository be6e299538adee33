// The Docker Engine API of a daemon on the fake kernel, and a client for it.
import { type IncomingMessage, request } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { ExecutionContext } from 'ava'
import { startTestDaemon, type TestDaemon } from '../server/daemon.test-kit.ts'
import type { Access } from './route.ts'
import { serveDockerApi } from './server.ts'

export type DockerClient = ReturnType<typeof dockerClient>

/** A body that is a string is sent as it is, any other as JSON. */
export function dockerClient(socketPath: string) {
  /** Resolves when the headers have arrived, for streams. */
  const open = (method: string, path: string, body?: unknown, headers = {}) =>
    new Promise<IncomingMessage>((resolve, reject) => {
      request({ socketPath, method, path, headers, agent: false }, resolve).on('error', reject)
        .end(body === undefined || typeof body === 'string' ? body : JSON.stringify(body))
    })
  const call = async (...args: Parameters<typeof open>) => {
    const response = await open(...args)
    const bytes = await buffer(response)
    const isJson = response.headers['content-type'] === 'application/json' && bytes.length > 0
    const body: any = isJson ? JSON.parse(String(bytes)) : String(bytes)
    return { status: response.statusCode!, headers: response.headers, body, bytes }
  }
  /** The body of a successful response. */
  const ok = async (...args: Parameters<typeof open>): Promise<any> => {
    const { status, body } = await call(...args)
    if (status >= 300) throw new Error(`${args[0]} ${args[1]}: ${status} ${body.message}`)
    return body
  }
  return {
    socketPath, open, call,
    get: (path: string) => ok('GET', path),
    post: (path: string, body?: unknown) => ok('POST', path, body),
    delete: (path: string) => ok('DELETE', path),
  }
}

/** "filters=…" for a query. */
export function filters(values: object): string {
  return `filters=${encodeURIComponent(JSON.stringify(values))}`
}

/** Serves the API of a daemon until the test ends. */
export async function serveDocker(t: ExecutionContext, { control, folder, log }: TestDaemon, access: Access = 'full') {
  const socketPath = join(folder, `docker-${access}.sock`)
  const server = await serveDockerApi({ socketPath, access, control, log })
  t.teardown(() => server.close())
  return dockerClient(socketPath)
}

/** A daemon in no cluster. `docker` has full access. */
export async function dockerLab(t: ExecutionContext) {
  const daemon = await startTestDaemon(t)
  return { ...daemon, docker: await serveDocker(t, daemon), readOnly: await serveDocker(t, daemon, 'read-only') }
}

/** The only manager of a cluster with the network "mynet". */
export async function swarmLab(t: ExecutionContext) {
  const lab = await dockerLab(t)
  await lab.client.initCluster({})
  await lab.client.createNetwork({ name: 'mynet' })
  return lab
}
