// A traffic control filter that makes packets received on one device arrive on another: tc-u32(8), tc-mirred(8).
import netlink from 'netlink'
import { EEXIST } from '../constants.ts'
import { ignoring } from '../node-error.ts'
import { octetsOfIp } from '../ip-octets.ts'
import { type Attribute, formatBody, text } from './message.ts'
import type { Rtnetlink } from './rtnetlink.ts'

// linux/rtnetlink.h, linux/pkt_sched.h
const TCA_KIND = 1
const TCA_OPTIONS = 2
const TC_H_INGRESS = 0xfffffff1
const INGRESS_HANDLE = 0xffff0000
/** Valid for both the ingress and the clsact qdisc. */
const INGRESS_FILTERS = 0xfffffff2
const INFO_AT = 16
// linux/pkt_cls.h, linux/tc_act/tc_mirred.h
const TCA_U32_SEL = 5
const TCA_U32_ACT = 7
const TC_U32_TERMINAL = 1
const FIRST_ACTION = 1
const TCA_ACT_KIND = 1
const TCA_ACT_OPTIONS = 2
const TCA_MIRRED_PARMS = 2
const TC_ACT_STOLEN = 4
const TCA_INGRESS_REDIR = 3
/** `info` has the priority in the upper half, and ETH_P_IPV6 in network byte order in the lower. */
const FILTERS = [{ info: 0x0001dd86, addressAt: 24 }, { info: 0x0002dd86, addressAt: 8 }] as const

const { NEWQDISC, NEWTFILTER, GETTFILTER } = netlink.rt.MessageType
const { CREATE, EXCL } = netlink.FlagsNew

/**
 * Redirects the IPv6 packets to and from `address`, unless the device has such filters already. They disappear with
 * the device.
 * @param from index of the device that receives them
 * @throws KernelError ENOENT if the kernel lacks sch_ingress, cls_u32 or act_mirred
 */
export async function redirectIpv6(rt: Rtnetlink, address: string, from: number, to: number): Promise<void> {
  const missing = await missingFilters(rt, from)
  if (missing.length === 0) return
  const qdisc = formatBody(headerOf(from, INGRESS_HANDLE, TC_H_INGRESS, 0), [[TCA_KIND, text('ingress')]])
  await rt.change(NEWQDISC, CREATE | EXCL, qdisc, { link: from }).catch(ignoring(EEXIST))
  // struct tc_mirred { u32 index, capab; int action, refcnt, bindcnt, eaction; u32 ifindex; }
  const mirred = words(0, 0, TC_ACT_STOLEN, 0, 0, TCA_INGRESS_REDIR, to)
  const action = nested([TCA_ACT_KIND, text('mirred')], [TCA_ACT_OPTIONS, nested([TCA_MIRRED_PARMS, mirred])])
  for (const { addressAt, info } of missing) {
    const options = nested([TCA_U32_SEL, selectorOf(address, addressAt)], [TCA_U32_ACT, nested([FIRST_ACTION, action])])
    await rt.change(NEWTFILTER, CREATE | EXCL, formatBody(headerOf(from, 0, INGRESS_FILTERS, info),
      [[TCA_KIND, text('u32')], [TCA_OPTIONS, options]]), { link: from })
  }
}

export async function hasRedirect(rt: Rtnetlink, device: number): Promise<boolean> {
  return (await missingFilters(rt, device)).length === 0
}

async function missingFilters(rt: Rtnetlink, device: number): Promise<typeof FILTERS[number][]> {
  const present = await rt.dump(GETTFILTER, formatBody(headerOf(device, 0, INGRESS_FILTERS, 0), []))
  return FILTERS.filter(({ info }) => !present.some(filter => filter.readUInt32LE(INFO_AT) === info))
}

/** struct tc_u32_sel { u8 flags, offshift, nkeys; … }, 16 bytes, then struct tc_u32_key { be32 mask, val; int off, offmask; } */
function selectorOf(address: string, addressAt: number): Buffer {
  const bytes = octetsOfIp(address)
  const keys = [0, 4, 8, 12].map(at => words(0xffffffff, bytes.readUInt32LE(at), addressAt + at, 0))
  return Buffer.concat([words(TC_U32_TERMINAL | keys.length << 16, 0, 0, 0), ...keys])
}

/** struct tcmsg */
function headerOf(device: number, handle: number, parent: number, info: number): Uint8Array {
  return words(0, device, handle, parent, info)
}

function words(...values: number[]): Uint8Array {
  return new Uint8Array(Uint32Array.from(values).buffer)
}

function nested(...attributes: Attribute[]): Buffer {
  return formatBody(new Uint8Array(), attributes)
}
