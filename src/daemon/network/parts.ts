// What most components of the daemon share. daemon.ts creates one of each.
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Loops } from '../../base/loop.ts'
import type { RpcHandlers } from '../../cluster/rpc/handlers.ts'
import type { Rtnetlink } from '../../kernel/netlink/rtnetlink.ts'
import type { Config } from '../common/config.ts'
import type { Exclusive } from '../common/exclusive.ts'
import type { KernelModules } from '../common/kernel-modules.ts'
import type { NodeState } from '../store/node-state.ts'
import type { DataPlane } from './dataplane/plane.ts'

type Shared = Readonly<{
  config: Config
  log: Log
  clock: Clock
  /** All background work. */
  loops: Loops
  handlers: RpcHandlers
  state: NodeState
  plane: DataPlane
  /** A netlink socket in the machine's own namespace. */
  host: Rtnetlink
  modules: Pick<KernelModules, 'missing'>
  /** Changes to this node's networks and tasks, one after the other. */
  changes: Exclusive
}>

/** The shared parts that a component needs. */
export type Needs<Name extends keyof Shared> = Pick<Shared, Name>
