// The work of the agents on managers: they keep the Secret current, change roles, and remove nodes that are gone.
//
// Every node can read and write the Secret. It therefore holds only the worker token, and nothing in it makes a node a
// candidate for promotion. A promotion is entered there first, by compare-and-swap, so that two leaders cannot fill the
// same vacancy.
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Client, NodeView } from '../client.ts'
import { makeDelay, presentNames } from './absence.ts'
import type { ClusterRecord, Kubernetes } from './api.ts'
import { type Facts, isManager, type Member, nextRoleChange } from './manager-choice.ts'
import { type AgentOptions, toNodeName } from './options.ts'

/** Each removal replaces the gossip keys, which every node then has to fetch. */
export const REMOVAL_GAP_MS = 30_000
/** How often a manager that has nothing to do lists the nodes, to check the work of the leader. */
export const FOLLOWER_LIST_MS = 60_000

export type Parts = Readonly<{ client: Client; kubernetes: Kubernetes; clock: Clock; log: Log }>
type Options = Pick<AgentOptions, 'managersMax' | 'usesNodeIp'>

export class Managers {
  readonly #parts: Parts
  readonly #options: Options
  readonly #longAbsent: ReturnType<typeof makeDelay>
  readonly #overdue: ReturnType<typeof makeDelay>
  #removedMs = -Infinity
  /** Set while this manager leaves the list of nodes to the leader. `node` is the leader's name in Kubernetes. */
  #following: Readonly<{ leaderId: string; node: string; untilMs: number }> | undefined

  constructor(parts: Parts, options: Options) {
    this.#parts = parts
    this.#options = options
    this.#longAbsent = makeDelay(parts.clock)
    this.#overdue = makeDelay(parts.clock)
  }

  /** One pass, which changes at most one node. @returns false if the next pass should follow at once */
  async reconcile(): Promise<boolean> {
    const { client, clock, kubernetes, log } = this.#parts
    const own = await client.cluster()
    const secret = own?.role === 'manager' ? await kubernetes.read() : undefined
    if (!secret?.record || secret.record.id !== own?.id) {
      this.#longAbsent([])
      this.#overdue([])
      return true
    }
    const { record, version } = secret
    if (await this.#isFollowing()) return true
    this.#following = undefined
    const nodes = new Map((await kubernetes.nodes()).map(node => [toNodeName(node.name), node]))
    const members = await client.nodes()
    const managed = [...new Set(members.map(({ name }) => name))].filter(name =>
      nodes.has(name) || record.nodes?.includes(name)
    )
    const isRoleKnown = (member: Member): boolean =>
      member.status === 'Ready' || member.role === 'manager' || member.pendingRole !== undefined
    const reserved = record.members
      .filter(({ name }) => nodes.has(name) && !members.some(member => member.name === name && isRoleKnown(member)))
    const change = nextRoleChange({ ...this.#options, members, nodes, managed, reserved: reserved.length })
    const gone = await this.#findGone(members, managed, nodes)
    const wanted: ClusterRecord = {
      id: record.id,
      token: (await client.joinToken('worker')).token,
      members: [...seedsOf(members.filter(member => isManager(member) || member === change?.member)), ...reserved],
      nodes: managed,
    }
    const isCurrent = isDeepStrictEqual(wanted, record)

    // The leader may be unable to reach the API server.
    const pending = [change?.member.id ?? gone?.id ?? (isCurrent ? [] : wanted.token)].flat()
    const isOverdue = this.#overdue(pending).length > 0
    const leader = leaderOf(members, nodes)
    if (!leader?.self && !isOverdue) {
      const node = leader && nodes.get(leader.name)
      if (node !== undefined && pending.length === 0)
        this.#following = { leaderId: leader!.id, node: node.name, untilMs: clock.nowMs() + FOLLOWER_LIST_MS }
      return true
    }
    // Agents of 0.1.0 publish the manager token.
    if (wanted.token !== record.token) await client.rotateJoinToken('manager')
    if (!isCurrent && !await kubernetes.write(wanted, version)) return false
    if (change !== undefined) {
      const { member, reason, role } = change
      await client.updateNode(member.id, { role })
      log.info({ member: member.name, role, reason }, 'role of a node changed')
      return false
    }
    if (gone === undefined || clock.nowMs() - this.#removedMs < REMOVAL_GAP_MS) return true
    await client.removeNode(gone.id)
    this.#removedMs = clock.nowMs()
    log.info({ member: gone.name, id: gone.id }, 'deleted or reinstalled node removed')
    return false
  }

  /** Another manager takes over at once from a leader whose node was deleted. */
  async #isFollowing(): Promise<boolean> {
    const { client, clock, kubernetes } = this.#parts
    if (this.#following === undefined || clock.nowMs() >= this.#following.untilMs) return false
    const { leaderId, node } = this.#following
    return (await client.nodes()).some(({ id, managerStatus }) => id === leaderId && managerStatus === 'Leader')
      && await kubernetes.hasNode(node)
  }

  /** Workers that were joined by hand are left alone. */
  async #findGone(members: readonly Member[], managed: readonly string[],
    nodes: Facts['nodes']): Promise<Member | undefined> {
    const down = members.filter(({ name, role, status }) =>
      status === 'Down' && (role === 'manager' || managed.includes(name))
    )
    const present = down.length === 0 ? new Set() : await presentNames(this.#parts.kubernetes, nodes.values())
    const deleted = this.#longAbsent(down.filter(({ name }) => !present.has(name)).map(({ id }) => id))
    const ready = new Set(members.filter(({ status }) => status === 'Ready').map(({ name }) => name))
    return down.find(({ id, name }) => deleted.includes(id) || ready.has(name))
  }
}

/** In the order in which a joining node tries them. */
export function seedsOf(managers: readonly Member[]): ClusterRecord['members'] {
  return managers.toSorted((a, b) => Number(a.status === 'Down') - Number(b.status === 'Down'))
    .map(({ mesh, name }) => ({ name, address: mesh }))
}

/** A leader that is not a Kubernetes node may have no agent. */
function leaderOf(members: readonly NodeView[], nodes: Facts['nodes']): NodeView | undefined {
  const leader = members.find(({ managerStatus }) => managerStatus === 'Leader')
  return [leader ?? [], members.filter(({ managerStatus }) => managerStatus === 'Reachable')].flat()
    .find(({ name }) => nodes.has(name)) ?? leader
}
