// How a machine becomes a member: it calls one, makes sure of it, goes on to a manager when that
// was a worker, and only there shows its secret. Nothing here writes to the disk: what comes back
// is whole, and files.ts keeps it.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Clock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { familyOf } from '../../base/ip.ts'
import { formatMeshAddress, type MeshAddress, type Target } from '../mesh/address.ts'
import { dial, type Line } from '../rpc/dial.ts'
import { refusalError, RpcError } from '../rpc/error.ts'
import { isRefused, type Refused } from '../rpc/protocol.ts'
import { formatBase36 } from './base36.ts'
import { makeKeyPair, type KeyPair } from './certificates.ts'
import { checkMember, type Identity } from './identity.ts'
import { certificateIn, keyRequest, keysOfRole } from './join-answers.ts'
import { beReached, NOTHING_FOUND, type ReachOptions, type ReachResult } from './join-reach.ts'
import { parseToken, type JoinToken } from './token.ts'

/** Managers that are called after a worker has named them. */
const MANAGERS_CALLED_MAX = 5
/** So soon nobody is asked again. */
const RETRY_MS_MIN = 100

export type JoinOptions = Readonly<{
  target: Target
  /** As it was printed. */
  token: string
  nodeName: string
  /** The advertised gossip address of this node, and its port. */
  address: string
  port: number
  /** The second address of a dual-stack node, and how to check it: called when that check begins. */
  ipv6?: Readonly<{ address: string; reach: () => ReachOptions }> | undefined
  version: string
  clock: Clock
  /** Have the manager call back before anything is asked of it; absent: who joins is believed. */
  reach?: ReachOptions
  /** While its name is in use, ask again for so long; 0 or absent: fail at once. */
  waitMs?: number
  /** What it waits for, each time. */
  onWait?: (text: string) => void
  timeoutMs?: number
  signal?: AbortSignal
}>

export type Joined = ReachResult & Readonly<{
  identity: Identity
  /** Members to meet first. */
  seeds: readonly MeshAddress[]
  /** Who let it in. */
  through: string
}>

/**
 * Become a member of the cluster that `token` belongs to.
 * @throws UsageError the token, the name or the address cannot be used; RpcError it was not let
 *   in, or there was nobody to ask; in any case nothing was changed
 */
export async function joinCluster(options: JoinOptions): Promise<Joined> {
  const token = parseToken(options.token)
  const { nodeName, address, clock, waitMs = 0, onWait, signal } = options
  checkMember({ nodeId: '0'.repeat(25), nodeName, role: 'worker', address })
  // One key for all attempts: by it a manager knows a second one from another node.
  const keys = makeKeyPair()
  const untilMs = clock.nowMs() + waitMs
  for (;;) {
    const answer = await askForEntry(options, token, keys)
    if (!isRefused(answer)) return answer
    const retryMs = Math.max(answer.retryAfterMs ?? 0, RETRY_MS_MIN)
    const isWorthIt = answer.reason === 'name-in-use' && answer.retryAfterMs !== null
    if (!isWorthIt || clock.nowMs() + retryMs > untilMs) throw refusalError(answer)
    onWait?.(answer.text)
    await sleep(retryMs, undefined, { signal }).catch(() => {
      throw new RpcError('cancelled', 'the join was cancelled')
    })
  }
}

async function askForEntry(
  options: JoinOptions, token: JoinToken, keys: KeyPair,
): Promise<Joined | Refused> {
  const { target } = options
  const first = await enterAt(options, token, keys, target)
  if (!('managers' in first)) return first
  const { worker } = first
  const isUsable = ({ host }: MeshAddress): boolean =>
    familyOf(host) === familyOf(options.address) || options.ipv6 !== undefined
  const managers = first.managers.filter(isUsable)
  if (managers.length === 0 && first.managers.length > 0) throw noCommonFamily(options, `the managers of ${worker} have`)
  const failures: string[] = []
  for (const manager of managers.slice(0, MANAGERS_CALLED_MAX)) {
    try {
      const answer = await enterAt(options, token, keys, manager)
      if (!('managers' in answer)) return answer
      failures.push(`${formatMeshAddress(manager)} is a worker`)
    } catch (error) {
      if (options.signal?.aborted === true || !(error instanceof RpcError)) throw error
      failures.push(messageOf(error))
    }
  }
  const why = failures.length === 0 ? 'it knows of no reachable manager'
    : `none of its managers admitted this node: ${failures.join('; ')}`
  const place = formatMeshAddress(target)
  throw new RpcError('no-manager',
    `${worker} (${place}) is a worker, and ${why}; specify the address of a manager`, { target: place })
}

/** Whom a worker sends joiners to. */
type SentOn = Readonly<{ managers: readonly MeshAddress[]; worker: string }>

async function enterAt(
  options: JoinOptions, token: JoinToken, keys: KeyPair, target: Target,
): Promise<Joined | Refused | SentOn> {
  const { address, ipv6, port, reach } = options
  const secret = formatBase36(token.secret)
  let found = NOTHING_FOUND
  let checksIpv6 = false
  const sentOn = reach === undefined ? null : await callAt(options, target, token, async line => {
    if (line.peer.role !== 'manager') return sentOnBy(line)
    const { families, needsIpv6 } = line.hello
    if (families === undefined && familyOf(address) === 6) {
      throw noCommonFamily(options, `${line.peer.nodeName} runs an older release, which has`)
    }
    checksIpv6 = needsIpv6 === true && families?.includes(6) === true
    found = ipv6 === undefined || families?.includes(4) !== false
      ? await beReached({ address, port, target }, reach, secret, line)
      : { ...NOTHING_FOUND, notices: [`${line.peer.nodeName} has only IPv6 and could not test ${address}, which other `
        + `nodes with IPv4 will use; if they cannot reach it, leave and join with --advertise-addr ${ipv6.address}`] }
    return null
  })
  if (checksIpv6 && ipv6 !== undefined) {
    await callAt(options, target, token,
      line => beReached({ address: ipv6.address, port, target }, ipv6.reach(), secret, line))
  }
  return sentOn ?? await callAt(options, target, token, async line =>
    line.peer.role === 'manager' ? await enter(options, token, keys, line, found) : sentOnBy(line))
}

/** @param subject ends with its verb */
function noCommonFamily({ address, nodeName }: JoinOptions, subject: string): RpcError {
  const [other, fix] = familyOf(address) === 6
    ? [4, 'upgrade all nodes that run an older release, set underlay.address6 to auto on them and restart their daemons']
    : [6, `add an IPv6 address to the underlay interface of ${nodeName}`]
  return new RpcError('not-admitted',
    `no common address family: ${nodeName} has only IPv${familyOf(address)}, and ${subject} only IPv${other}; ${fix}`)
}

function sentOnBy({ hello, peer }: Line): SentOn {
  return { managers: hello.managers, worker: peer.nodeName }
}

function callAt<T>(
  { clock, timeoutMs, signal, version }: JoinOptions, target: Target, token: JoinToken,
  talk: (line: Line) => Promise<T>,
): Promise<T> {
  const { authorityDigest } = token
  return dial({ target, authorityDigest, clock, timeoutMs, signal, version }, talk)
}

/** The secret is shown here and nowhere else: to a manager of the cluster that the token pins. */
async function enter(
  options: JoinOptions, { secret }: JoinToken, keys: KeyPair, line: Line, found: ReachResult,
): Promise<Joined | Refused> {
  const { nodeName, address, port } = options
  const address6 = line.hello.families === undefined ? undefined : options.ipv6?.address
  const answer = await line.exchange('join',
    { ...keyRequest(keys, line), secret: formatBase36(secret), nodeName, address, port, ...address6 && { address6 } })
  if (isRefused(answer)) return answer
  const { authority, hello, peer } = line
  const { role, insecure, seeds } = answer
  const certificate = certificateIn(answer.certificate, line, keys, { nodeName, address, role })
  const identity: Identity = {
    cluster: { id: authority.clusterId, name: hello.clusterName, insecure },
    authority, certificate, privateKey: keys.privateKey, ...keysOfRole(answer, line, role),
  }
  return { ...found, identity, seeds, through: peer.nodeName }
}
