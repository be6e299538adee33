// Traffic control filters that pass what one device receives to another: tc-u32(8), tc-mirred(8).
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
const TCA_EGRESS_REDIR = 1
const TCA_INGRESS_REDIR = 3
/** `info` has the priority in the upper half, and ETH_P_IPV6 in network byte order in the lower. */
const FILTERS = [{ info: 0x0001dd86, addressAt: 24 }, { info: 0x0002dd86, addressAt: 8 }] as const
/** The same with ETH_P_ALL. */
const ALL_FRAMES = 0x00010300

/** Bytes that a frame must have, at an offset from the end of its Ethernet header. */
type Key = readonly [at: number, bytes: Uint8Array]
/** `to`: the index of the device that sends the frame; null: the kernel receives it. */
export type FrameRule = Readonly<{ keys: readonly Key[]; to: number | null }>

const { DELTFILTER, NEWQDISC, NEWTFILTER, GETTFILTER } = netlink.rt.MessageType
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
  await addQdisc(rt, from)
  for (const { addressAt, info } of missing) {
    await addFilter(rt, from, info, [[addressAt, octetsOfIp(address)]], words(TCA_INGRESS_REDIR, to))
  }
}

/** Replaces the rules of a device unless it has them. The first match applies. @throws KernelError as redirectIpv6() */
export async function setFrameRules(rt: Rtnetlink, device: number, rules: readonly FrameRule[]): Promise<void> {
  const wanted = rules.map(({ keys, to }) => ({ keys, target: to === null ? null : words(TCA_EGRESS_REDIR, to) }))
  const present = (await filtersOf(rt, device)).filter(filter => filter.readUInt32LE(INFO_AT) === ALL_FRAMES)
  const isPresent = ({ keys, target }: typeof wanted[number]): boolean =>
    present.some(filter => filter.includes(selectorOf(keys)) && (target === null || filter.includes(target)))
  if (wanted.every(isPresent)) return
  if (present.length === 0) await addQdisc(rt, device)
  else await rt.change(DELTFILTER, 0, formatBody(headerOf(device, 0, INGRESS_FILTERS, ALL_FRAMES), []), { link: device })
  for (const { keys, target } of wanted) await addFilter(rt, device, ALL_FRAMES, keys, target)
}

export async function hasRedirect(rt: Rtnetlink, device: number): Promise<boolean> {
  return (await missingFilters(rt, device)).length === 0
}

async function missingFilters(rt: Rtnetlink, device: number): Promise<typeof FILTERS[number][]> {
  const present = await filtersOf(rt, device)
  return FILTERS.filter(({ info }) => !present.some(filter => filter.readUInt32LE(INFO_AT) === info))
}

function filtersOf(rt: Rtnetlink, device: number): Promise<Buffer[]> {
  return rt.dump(GETTFILTER, formatBody(headerOf(device, 0, INGRESS_FILTERS, 0), []))
}

async function addQdisc(rt: Rtnetlink, link: number): Promise<void> {
  const qdisc = formatBody(headerOf(link, INGRESS_HANDLE, TC_H_INGRESS, 0), [[TCA_KIND, text('ingress')]])
  await rt.change(NEWQDISC, CREATE | EXCL, qdisc, { link }).catch(ignoring(EEXIST))
}

/** @param target the last two fields of struct tc_mirred { u32 index, capab; int action, refcnt, bindcnt, eaction; u32 ifindex; } */
async function addFilter(rt: Rtnetlink, link: number, info: number, keys: readonly Key[],
  target: Uint8Array | null): Promise<void> {
  const options: Attribute[] = [[TCA_U32_SEL, selectorOf(keys)]]
  if (target !== null) {
    const mirred = Buffer.concat([words(0, 0, TC_ACT_STOLEN, 0, 0), target])
    const action = nested([TCA_ACT_KIND, text('mirred')], [TCA_ACT_OPTIONS, nested([TCA_MIRRED_PARMS, mirred])])
    options.push([TCA_U32_ACT, nested([FIRST_ACTION, action])])
  }
  await rt.change(NEWTFILTER, CREATE | EXCL, formatBody(headerOf(link, 0, INGRESS_FILTERS, info),
    [[TCA_KIND, text('u32')], [TCA_OPTIONS, nested(...options)]]), { link })
}

/** struct tc_u32_sel { u8 flags, offshift, nkeys; … }, 16 bytes, then struct tc_u32_key { be32 mask, val; int off, offmask; } */
function selectorOf(keys: readonly Key[]): Buffer {
  const parts = keys.flatMap(([at, bytes]) =>
    Array.from({ length: Math.ceil(bytes.length / 4) }, (_, n) => {
      const value = bytes.subarray(4 * n, 4 * n + 4)
      const key = words(0, 0, at + 4 * n, 0).fill(0xff, 0, value.length)
      key.set(value, 4)
      return key
    })
  )
  return Buffer.concat([words(TC_U32_TERMINAL | parts.length << 16, 0, 0, 0), ...parts])
}

/** struct tcmsg */
function headerOf(device: number, handle: number, parent: number, info: number): Uint8Array {
  return words(0, device, handle, parent, info)
}

function words(...values: number[]): Buffer {
  return Buffer.from(Uint32Array.from(values).buffer)
}

function nested(...attributes: Attribute[]): Buffer {
  return formatBody(new Uint8Array(), attributes)
}
