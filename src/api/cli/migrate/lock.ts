// Allows one migration or rollback at a time in the cluster.
//
// On one host, an abstract socket is the lock, which the kernel releases even after SIGKILL. Between hosts, a config names
// the manager that has it. Only that manager can know that its process is gone, so the config never expires.
import { once } from 'node:events'
import { createServer } from 'node:net'
import { ConflictError } from '../../../base/errors.ts'
import type { Client, NodeView } from '../../client.ts'

export const LOCK_CONFIG = 'tapmesh-migrate-lock'

export async function withLock<T>(client: Client, self: NodeView, work: () => Promise<T>): Promise<T> {
  const server = createServer(socket => socket.destroy()).listen(`\0tapmesh-migrate-${self.id}`)
  await once(server, 'listening').catch(() => {
    throw new ConflictError('another `tapmesh migrate` is running on this node; wait for it to end')
  })
  try {
    await client.createConfig({ name: LOCK_CONFIG, data: Buffer.from(self.name).toString('base64'), keep: true })
      .catch(async (error: unknown) => {
        const held = error instanceof ConflictError ? await client.config(LOCK_CONFIG).catch(() => null) : null
        if (held === null) throw error
        throw new ConflictError(`\`tapmesh migrate\` is running on ${Buffer.from(held.data, 'base64')}, or was `
          + `interrupted there; run it on that node, or if it has ended, run \`tapmesh config rm ${LOCK_CONFIG}\``)
      })
    try {
      return await work()
    } finally {
      // The next run on this node takes it over otherwise.
      await client.removeConfig(LOCK_CONFIG).catch(() => {})
    }
  } finally {
    await new Promise(resolve => server.close(resolve))
  }
}
