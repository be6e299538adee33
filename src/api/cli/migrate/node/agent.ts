// tapmesh _migrate: runs one operation of a migration on this node, as the task of a job. It prints a Message per line.
import type { Command } from 'commander'
import { messageOf } from '../../../../base/errors.ts'
import { clientOf } from '../../connect.ts'
import { makeEngine } from '../engine.ts'

/** Each loads only its own code, because some run while the services are down. */
export const OPERATIONS = {
  inspect: async () => (await import('./inspect.ts')).inspect,
  checkStart: async () => (await import('./check.ts')).checkStart,
  fetchImages: async () => (await import('./images.ts')).fetchImages,
  copySecrets: async () => (await import('./secrets.ts')).copySecrets,
  relaySecrets: async () => (await import('./secrets.ts')).relaySecrets,
  copyVolumes: async () => (await import('./volumes.ts')).copyVolumes,
  takeOver: async () => (await import('./handover.ts')).takeOver,
  release: async () => (await import('./handover.ts')).release,
}

export type Operation = keyof typeof OPERATIONS
type Work<Name extends Operation> = Awaited<ReturnType<typeof OPERATIONS[Name]>>
export type RequestOf<Name extends Operation> = Parameters<Work<Name>>[1]
export type ResultOf<Name extends Operation> = Awaited<ReturnType<Work<Name>>>
export type Message = Readonly<{ progress?: string; error?: string; result?: unknown }>

export function define(command: Command): void {
  command.argument('<job>').argument('<docker-socket>').argument('<operation>').argument('<request...>')
    .action(async (job: string, engineSocket: string, operation: Operation, request: string[]) => {
      const emit = (message: Message): void => void process.stdout.write(`${JSON.stringify(message)}\n`)
      try {
        const client = clientOf(command)
        const { directory } = (await client.tasks()).find(({ name }) => name.startsWith(job))!
        const host = { client, engine: makeEngine(engineSocket), scratch: directory, proc: '/proc',
          progress: (progress: string) => emit({ progress }) }
        const work = await OPERATIONS[operation]()
        emit({ result: await work(host, JSON.parse(request.join(''))) ?? null })
      } catch (error) {
        emit({ error: messageOf(error) })
      }
    })
}
