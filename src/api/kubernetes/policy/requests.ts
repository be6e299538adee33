// Lists and watches of the Kubernetes API: https://kubernetes.io/docs/reference/using-api/api-concepts/
import { readFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { messageOf } from '../../../base/errors.ts'
import { type ApiServer, KubernetesError, REQUEST_TIMEOUT_MS, RESPONSE_BYTES_MAX } from '../api.ts'

const { request } = process.getBuiltinModule('node:https') // see node-http.ts

export type Query = Readonly<Record<string, string>>

/** The JSON values of the response to a GET: one for a list, and one for each event of a watch. */
export type Get = (path: string, query: Query, signal: AbortSignal) => AsyncIterable<unknown>

export function makeGet({ account, host, port }: ApiServer): Get {
  // The kubelet replaces the token before it expires.
  const read = (name: string): string => readFileSync(`${account}/${name}`, 'utf8').trim()
  return async function*(path, query, signal) {
    let response: IncomingMessage | undefined
    try {
      response = await new Promise<IncomingMessage>((resolve, reject) => {
        const sent = request({
          host,
          port,
          signal,
          path: `${path}?${new URLSearchParams(query)}`,
          ca: read('ca.crt'),
          agent: false,
          headers: { authorization: `Bearer ${read('token')}` },
          timeout: REQUEST_TIMEOUT_MS,
        }, resolve)
        sent.on('timeout', () => sent.destroy(new Error('timed out'))).on('error', reject).end()
      })
      const { statusCode: status } = response
      if (status !== 200) {
        throw new KubernetesError(`Kubernetes API: GET ${path} failed with status ${status}`
          + (status === 403 ? '; apply the manifest of this release, which has the ClusterRole for NetworkPolicy' : ''),
          status)
      }
      response.setTimeout(REQUEST_TIMEOUT_MS + 1000 * Number(query['timeoutSeconds'] ?? 0))
      yield* jsonLines(response.setEncoding('utf8'))
    } catch (error) {
      if (error instanceof KubernetesError) throw error
      // The parser's message would quote a pod, whose environment may contain secrets.
      throw new KubernetesError(`cannot read ${path} from the Kubernetes API server at ${host}:${port}: `
        + (error instanceof SyntaxError ? 'the response is not valid' : messageOf(error)))
    } finally {
      response?.destroy()
    }
  }
}

async function* jsonLines(parts: AsyncIterable<string>): AsyncGenerator<unknown> {
  let rest = ''
  for await (const part of parts) {
    const lines = part.split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop()!
    if (rest.length > RESPONSE_BYTES_MAX) throw new Error(`the response exceeds ${RESPONSE_BYTES_MAX} bytes`)
    for (const line of lines) if (line !== '') yield JSON.parse(line)
  }
  if (rest !== '') yield JSON.parse(rest)
}
