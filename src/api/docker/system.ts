// The routes that describe this daemon.
import { send } from '../server/http.ts'
import type { Context, Route } from './route.ts'

function ping({ response }: Context): void {
  response.setHeader('Cache-Control', 'no-cache, no-store, must-revalidate')
  send(response, 200, 'text/plain; charset=utf-8', 'OK')
}

export const SYSTEM_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/_ping', reads: true, summary: 'Check the connection', handle: ping },
  { method: 'HEAD', path: '/_ping', reads: true, summary: 'Negotiate the API version', handle: ping },
]
