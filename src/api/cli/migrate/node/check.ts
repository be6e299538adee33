// Finds what would keep the tasks of this node from starting in tapmesh, before they stop in Swarm. It changes nothing.
import { messageOf } from '../../../../base/errors.ts'
import { listOrEmpty, readOrEmpty } from '../../../../base/read-file.ts'
import type { TaskMount } from '../../../../cluster/services/spec/mounts.ts'
import { checkBindSources } from '../../../../daemon/runtime/tasks/mount-sources.ts'
import { hasSocket, heldPorts } from '../../../../kernel/socket/port-holders.ts'
import type { Host, Port } from './host.ts'

export type CheckRequest = Readonly<{
  /** This node's name in tapmesh. */
  node: string
  services: readonly Readonly<{
    name: string
    /** Of its slots on this node, with their placeholders filled. */
    binds: readonly TaskMount[]
    /** Those that every node must have. */
    ports: readonly Port[]
  }>[]
}>

/** @returns the problems */
export async function checkStart({ proc }: Host, { node, services }: CheckRequest): Promise<string[]> {
  const problems: string[] = []
  const held = services.some(({ ports }) => ports.length > 0) ? heldPorts() : []
  const programs = listOrEmpty(proc).filter(name => /^\d+$/.test(name))
    .map(pid => ({ pid: Number(pid), name: readOrEmpty(`${proc}/${pid}/comm`).trim() }))
  const engines = programs.filter(({ name }) => name === 'dockerd')
  for (const { binds, name, ports } of services) {
    await checkBindSources(binds, node).catch((error: unknown) => problems.push(`service ${name}: ${messageOf(error)}`))
    for (const { protocol, published } of ports) {
      // Swarm goes on if it cannot reserve a port on a node, and tapmesh refuses it.
      const inodes = new Set(held.filter(one => one.port === published && one.protocol === protocol)
        .map(({ inode }) => inode).filter(inode => !engines.some(({ pid }) => hasSocket(pid, new Set([inode])))))
      const holder = inodes.size === 0 ? undefined : programs.find(({ pid }) => hasSocket(pid, inodes))
      if (holder === undefined) continue
      problems.push(
        `service ${name}: ${holder.name} (PID ${holder.pid}) has its port ${published}/${protocol} on ${node}; `
          + 'stop that program, or publish another port',
      )
    }
  }
  return problems
}
