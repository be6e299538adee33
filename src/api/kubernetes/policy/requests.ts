// Lists and watches of the Kubernetes API: https://kubernetes.io/docs/reference/using-api/api-concepts/
import { z } from 'zod'
import { parse } from '../api.ts'
import { type ApiServer, type Query, send } from '../http-client.ts'

const FIX = 'apply the manifest of this release, which has the ClusterRole for NetworkPolicy'
const anyValue = z.unknown()

/** The JSON values of the response to a GET: one for a list, and one for each event of a watch. */
export type Get = (path: string, query: Query, signal: AbortSignal) => AsyncIterable<unknown>

export function makeGet(server: ApiServer): Get {
  return async function*(path, query, signal) {
    for await (const text of send(server, { path, query, signal, fix: FIX }))
      yield parse(anyValue, text, `the response for ${path}`)
  }
}
