// GET /v1/tasks/:task/logs: a task's output, as plain bytes or in frames that keep stdout and stderr separate.
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { z } from 'zod'
import type { LogOutput, readTaskLog } from '../../daemon/runtime/tasks/log.ts'
import type { Control } from '../../daemon/control.ts'
import { FRAME, framesOf } from '../attach-frames.ts'
import type { taskLogs } from '../schema/schema.ts'
import type { Exchange } from '../http/http.ts'

export async function sendTaskLog(control: Pick<Control, 'tasks' | 'waitTask'>, read: typeof readTaskLog,
  which: string, { frames, tail, ...options }: z.output<typeof taskLogs>, exchange: Exchange): Promise<void> {
  const task = control.tasks.find(which).id
  const path = control.tasks.streams.logPathOf(task)
  // The wait ends with the exchange: for a client that only reads the existing output, it is not started.
  const over = new AbortController()
  const signal = AbortSignal.any([exchange.signal, over.signal])
  const ended = options.follow ? control.waitTask(task, signal) : Promise.resolve()
  const log = read({ ...options, path, tailLines: tail, ended, signal: exchange.signal })
  exchange.response.writeHead(200, { 'content-type': 'application/octet-stream' })
  exchange.response.flushHeaders()
  try {
    await pipeline(Readable.from(frames === true ? framed(log) : merged(log)), exchange.response)
  } finally {
    over.abort()
  }
}

async function* framed(log: AsyncIterable<LogOutput>): AsyncGenerator<Buffer> {
  for await (const part of log) {
    yield 'note' in part ? framesOf(FRAME.stderr, Buffer.from(`tapmesh: ${part.note}\n`))
      : framesOf(FRAME[part.stream], part.bytes)
  }
}

async function* merged(log: AsyncIterable<LogOutput>): AsyncGenerator<Buffer> {
  for await (const part of log) if ('bytes' in part) yield part.bytes
}
