// Keeps the Docker API served on the sockets of running tasks. A bind mount refers to one inode, so a new daemon cannot
// listen at the same path again. Instead the task's shim holds the listening socket, and each daemon copies it from
// there. While no daemon runs, connections wait in the socket's backlog.
import { messageOf } from '../../../base/errors.ts'
import { isProcess } from '../../../kernel/process/processes.ts'
import { copyListenerOf } from '../../../kernel/socket/unix-listener.ts'
import type { Needs } from '../../network/parts.ts'
import type { TaskRecord } from '../../store/state.ts'
import { type DockerAccess, dockerAccessOf, writeAdvice } from './docker-socket.ts'

type Parts = Needs<'clock' | 'log' | 'loops' | 'state'>
type Server = Readonly<{ close(): Promise<void> }>
/** Takes over `fd`, also if it fails. */
export type ServeDocker = (listener: Readonly<{
  fd: number
  access: DockerAccess
  task: string
  /** Records a request that needs more access. @returns how to grant it */
  onRefused: (request: string) => string
}>) => Promise<Server>

/** Calls `serve` for each task that has a socket, now and later, and closes the server when the task ends. */
export function serveTaskSockets({ clock, log, loops, state }: Parts, serve: ServeDocker): Server {
  const servers = new Map<string, Promise<Server | null>>()
  /** By task ID: the next attempt after one that has failed. */
  const failed = new Map<string, () => Promise<Server | null>>()
  const closing = new Set<Promise<unknown>>()
  const retries = loops.add({ what: 'serve the Docker API to a task' }, () =>
    Promise.all([...failed].map(([id, attempt]) => {
      failed.delete(id)
      return servers.set(id, attempt()).get(id)
    })))

  const open = async (task: TaskRecord, access: DockerAccess): Promise<Server | null> => {
    const isRunning = (): boolean => task.pid !== null && isProcess(task.pid, task.pidStart ?? '')
    const onRefused = (request: string): string => {
      if (servers.has(task.id)) state.refusedWrites.set(task.id, { request, atMs: clock.nowMs() })
      return writeAdvice(task)
    }
    try {
      if (!isRunning()) return null
      return await serve({ fd: copyListenerOf(task.pid!), access, onRefused, task: task.name })
    } catch (error) {
      await Promise.resolve() // until the caller has stored this attempt
      if (!isRunning() || !servers.has(task.id)) return null
      failed.set(task.id, () => open(task, access))
      retries.fail(new Error(`task "${task.name}": ${messageOf(error)}`, { cause: error }))
      return null
    }
  }
  const close = (id: string): void => {
    failed.delete(id)
    state.refusedWrites.delete(id)
    const closed = servers.get(id)?.then(server => server?.close())
      .catch(err => log.warn({ id, err }, 'failed to close the Docker API socket of a task'))
    if (closed === undefined) return
    servers.delete(id)
    closing.add(closed)
    void closed.then(() => closing.delete(closed))
  }
  const unwatch = state.tasks.watch((id, task) => {
    const access = task === undefined || task.pid === null ? null : dockerAccessOf(task)
    if (access === null) close(id)
    else if (!servers.has(id)) servers.set(id, open(task!, access))
  })
  return {
    async close() {
      unwatch()
      retries.stop()
      for (const id of servers.keys()) close(id)
      await Promise.all(closing)
    },
  }
}
