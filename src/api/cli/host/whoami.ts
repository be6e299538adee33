// tapmesh whoami: the small web server of the examples.
import type { Command } from 'commander'
import { wholeNumber } from '../../values/words.ts'
import { addExample } from '../words.ts'
import { startWhoami } from './whoami-server.ts'

const PORT = 80
const PORT_MAX = 65_535

export function define(command: Command): void {
  command
    .description('Run a small web server that responds with its host name, its addresses, the client\'s address '
      + 'and the request headers. /health returns 200. On SIGTERM it drains open connections and exits.')
    .option('--port <n>', 'TCP port to listen on, on all addresses', wholeNumber('--port', 0, PORT_MAX), PORT)
    .action(async ({ port }: { port: number }) => {
      const stop = Promise.withResolvers<unknown>()
      process.once('SIGTERM', stop.resolve).once('SIGINT', stop.resolve)
      const server = await startWhoami(port)
      process.stderr.write(`whoami listening on port ${server.port}\n`)
      await stop.promise
      await server.close()
    })
  addExample(command, 'tapmesh run -d --name web --network mynet -- tapmesh whoami',
    'tapmesh exec web -- curl -s localhost')
}
