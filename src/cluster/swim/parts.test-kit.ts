// The parts of one membership machine with no timers running, so that a test sees only the effects that it causes.
import { makeRandom } from '../../base/prng.ts'
import { Backlog } from './backlog.ts'
import { Contests } from './contests.ts'
import { Exchanges } from './exchanges.ts'
import { Membership } from './membership.ts'
import { makeContext, type SwimOptions } from './options.ts'
import { OwnName } from './own-name.ts'
import { Pings } from './pings.ts'
import { Post } from './post.ts'
import { Prober } from './prober.ts'
import { alive, at, sentOf } from './swim.test-kit.ts'
import { Sync } from './sync.ts'

export const START_MS = 100_000

/** It is "self" at host 1. The members are at hosts 2, 3 and so on. All have incarnation 5. */
export function partsOf(names = '', options: Partial<SwimOptions> = {}) {
  const { packetOctetsMax = 1300 } = options
  const context = makeContext({ nowMs: START_MS, random: makeRandom(1), name: 'self', address: at(1), incarnation: 5,
    meta: alive('self', 1, 5).meta, packetOctetsMax, ...options })
  const [post, pings, backlog, exchanges] = [new Post(context, packetOctetsMax), new Pings(context),
    new Backlog(context), new Exchanges(context)]
  const own = new OwnName(context, post)
  const membership = new Membership(context, post, own, backlog)
  const contests = new Contests(context, post, pings, own, membership, (_, incarnation) => incarnation)
  const prober = new Prober(context, post, pings, exchanges, membership, backlog)
  const sync = new Sync(context, exchanges, membership, own, contests)

  const take = (type: string) => {
    const taken = context.effects.filter(effect => effect.type === type)
    context.effects = context.effects.filter(effect => effect.type !== type)
    return taken
  }
  /** Empties the queue. */
  const gossip = () =>
    sentOf([{ type: 'send', to: at(0), parts: context.queue.take(Infinity, 0, 1) }]).map(({ message }) => message)
  for (const [n, name] of [...names].entries()) membership.alive(alive(name, n + 2, 5), null)
  gossip()
  context.effects = []
  return {
    ...context,
    backlog,
    contests,
    context,
    exchanges,
    gossip,
    membership,
    own,
    pings,
    post,
    prober,
    sync,
    take,
    /** The type of each message and the host that it went to. */
    sent: () => sentOf(take('send')).map(({ message, to }) => `${message.type} ${/(\d+):/.exec(to)![1]}`),
    changes: () => take('member').map(({ change, member }) => `${change} ${member.name}`),
    counted: () => Object.fromEntries(Object.entries(context.counters).filter(([, count]) => count !== 0)),
    /** Acknowledges the last ping to a host. */
    ack(host: number, from = host) {
      const ping = sentOf(context.effects).findLast(({ message, to }) =>
        message.type === 'ping' && to.includes(`.${host}:`)
      )
      pings.acked(ping.message.sequenceNumber, at(from))
    },
    pass(ms: number) {
      const endMs = context.nowMs + ms
      while (context.timers.nextMs() <= endMs)
        context.timers.runDue(context.nowMs = Math.max(context.nowMs, context.timers.nextMs()))
      context.nowMs = endMs
    },
  }
}
