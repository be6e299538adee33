// tapmesh _migrate: runs one operation of a migration on this node, as the task of a job. It prints a Message per line.
import type { Command } from 'commander'
import { messageOf } from '../../../../base/errors.ts'
import { clientOf } from '../../connect.ts'
import { makeEngine } from '../engine.ts'
import { checkStart } from './check.ts'
import { release, takeOver } from './handover.ts'
import { fetchImages } from './images.ts'
import { inspect } from './inspect.ts'
import { copySecrets, relaySecrets } from './secrets.ts'
import { copyVolumes } from './volumes.ts'

export const OPERATIONS = { inspect, checkStart, fetchImages, copySecrets, relaySecrets, copyVolumes, takeOver,
  release }

export type Operation = keyof typeof OPERATIONS
export type RequestOf<Name extends Operation> = Parameters<typeof OPERATIONS[Name]>[1]
export type ResultOf<Name extends Operation> = Awaited<ReturnType<typeof OPERATIONS[Name]>>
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
        emit({ result: await OPERATIONS[operation](host, JSON.parse(request.join(''))) ?? null })
      } catch (error) {
        emit({ error: messageOf(error) })
      }
    })
}
