// Finds the kernel modules of base/requirements.ts that this kernel lacks, by using each feature in a network namespace
// of its own. That loads a module on demand, and also finds one that is built in.
import { closeSync, openSync } from 'node:fs'
import { KernelError, messageOf } from '../base/errors.ts'
import type { ModuleId } from '../base/requirements.ts'
import { EINVAL, ENODEV, ENOENT, EOPNOTSUPP } from './constants.ts'
import { deleteFlows } from './firewall/conntrack.ts'
import { changeNft, lacksModule, type NftCommand } from './firewall/nft.ts'
import { inFreshNetns, startIn, withNetns } from './namespace/netns.ts'
import { redirectIpv6 } from './netlink/redirect.ts'
import { openRtnetlink } from './netlink/rtnetlink.ts'
import { makeVeth } from './netlink/veth.ts'
import * as sys from './syscalls.ts'

/** `failure`: why a probe had no result, such as that nft is not installed. Its modules do not count as missing. */
export type ProbeResult = Readonly<{ missing: readonly ModuleId[]; failure: string | null }>

type NftProbe = Readonly<{ family: string; type?: 'nat'; hook?: string; rules: readonly (readonly NftCommand[])[] }>

const LOOPBACK_INDEX = 1
/** From rtnetlink for an unknown device type and an unknown qdisc, filter or action, and from nfnetlink. */
const UNKNOWN_ERRNOS = [EOPNOTSUPP, ENOENT, EINVAL]

const is = (left: object, right: unknown): NftCommand => ({ match: { op: '==', left, right } })
const IS_LOCAL = is({ fib: { result: 'type', flags: ['daddr'] } }, 'local')

/** The others depend on the first. It avoids the family inet, which a kernel without IPv6 lacks. */
const NFT_PROBES: ReadonlyMap<ModuleId, NftProbe> = new Map([
  ['nftables', { family: 'ip', rules: [[{ counter: null }]] }],
  ['nat', { family: 'ip', type: 'nat', hook: 'postrouting',
    rules: [[is({ ct: { key: 'direction' } }, 'reply'), { masquerade: null }], [{ snat: { addr: '192.0.2.1' } }]] }],
  ['fib4', { family: 'ip', rules: [[IS_LOCAL]] }],
  ['fib6', { family: 'ip6', rules: [[IS_LOCAL]] }],
  ['fibInet', { family: 'inet', rules: [[IS_LOCAL]] }],
  ['socket', { family: 'ip', rules: [[is({ socket: { key: 'transparent' } }, 1)]] }],
  ['dup4', { family: 'ip', rules: [[{ dup: { addr: '192.0.2.1' } }]] }],
  ['dup6', { family: 'ip6', rules: [[{ dup: { addr: '2001:db8::1' } }]] }],
  ['tproxy', { family: 'ip',
    rules: [[is({ payload: { protocol: 'udp', field: 'dport' } }, 0), { tproxy: { port: 1 } }]] }],
  ['log', { family: 'ip', rules: [[{ log: { group: 1 } }]] }],
])

/** Without tun, which checkMachine() requires. */
export async function probeModules(): Promise<ProbeResult> {
  const netns = inFreshNetns(() => openSync('/proc/thread-self/ns/net', 'r'))
  const missing: ModuleId[] = hasOverlayFs() ? [] : ['overlay']
  try {
    missing.push(...await missingForNetlink(netns))
    missing.push(...await missingForNft(netns))
    return { missing, failure: null }
  } catch (error) {
    return { missing, failure: messageOf(error) }
  } finally {
    closeSync(netns)
  }
}

export function hasOverlayFs(): boolean {
  const fd = sys.fsopen('overlay')
  if (fd >= 0) sys.close(fd)
  return fd !== -ENODEV
}

async function missingForNetlink(netns: number): Promise<ModuleId[]> {
  const rt = withNetns(netns, openRtnetlink)
  const end = (n: number) => ({ name: `probe${n}`, mac: `02:00:00:00:00:0${n}`, mtu: 1500 })
  const probes: [ModuleId, () => Promise<void>][] = [
    ['veth', () => makeVeth(rt, end(1), end(2), netns)],
    ['redirect', () => redirectIpv6(rt, '::1', LOOPBACK_INDEX, LOOPBACK_INDEX)],
    ['conntrack', () => startIn(netns, () => deleteFlows(() => false))],
  ]
  const missing: ModuleId[] = []
  for (const [id, probe] of probes) {
    await probe().catch((error: unknown) => {
      if (error instanceof KernelError && UNKNOWN_ERRNOS.includes(error.errno)) missing.push(id)
    })
  }
  rt.close()
  return missing
}

/** Most kernels have everything, and need only one transaction. */
async function missingForNft(netns: number): Promise<ModuleId[]> {
  const accepts = async (...ids: ModuleId[]): Promise<boolean> => {
    try {
      await startIn(netns, () => changeNft(ids.flatMap(commandsOf)))
      return true
    } catch (error) {
      if (lacksModule(error)) return false
      throw error
    }
  }
  const [, ...expressions] = NFT_PROBES.keys()
  if (await accepts('nftables', ...expressions)) return []
  if (!await accepts('nftables')) return ['nftables']
  const missing: ModuleId[] = []
  for (const id of expressions) if (!await accepts(id)) missing.push(id)
  return missing
}

function commandsOf(id: ModuleId): NftCommand[] {
  const { family, hook = 'prerouting', rules, type = 'filter' } = NFT_PROBES.get(id)!
  const table = `probe_${id}`
  return [
    { add: { table: { family, name: table } } },
    { add: { chain: { family, table, name: 'probe', type, hook, prio: 0 } } },
    ...rules.map(expr => ({ add: { rule: { family, table, chain: 'probe', expr } } })),
  ]
}
