// The floating addresses in the kernels of simulated hosts. Import it before a daemon starts.
import '../../daemon/fake-kernel/kernel.test-kit.ts'
import { extendReplacements } from '../../daemon/fake-kernel/loader.test-kit.ts'
import type { Rtnetlink } from '../../kernel/netlink/rtnetlink.ts'
import { isSilenced } from './network.test-kit.ts'

/** As late as Linux removes an address. */
const LATE_MS = 1200
const ETH1 = 2

/** By floating address, and by the address of a host: the end of its lifetime there. */
const lifetimes = new Map<string, Map<string, number>>()
/** Each time that a host has added an address that another one still had. */
export const overlaps: (readonly [address: string, ...hosts: string[]])[] = []

/** Each time that a host has got an address that it did not have, or whose lifetime had ended. */
export const takeovers: string[] = []

/** By the address of a host: when it has last removed a floating address. */
export const removalsMs = new Map<string, number>()

const hostOf = (rt: Rtnetlink): string => (rt as Rtnetlink & { address: string }).address

/** The addresses of the hosts that reply to ARP requests for it. */
export function answering(address: string): string[] {
  return [...lifetimes.get(address) ?? []].flatMap(([host, endMs]) => performance.now() < endMs + LATE_MS ? host : [])
}

export function forgetAddresses(host: string): void {
  for (const hosts of lifetimes.values()) hosts.delete(host)
  removalsMs.delete(host)
}

// A daemon that is being killed still runs its shutdown here, which must have no effect.
extendReplacements({
  'kernel/netlink/leased-address.ts': {
    leasedAddresses: async rt =>
      [...lifetimes].filter(([address]) => answering(address).includes(hostOf(rt))).map(([address, hosts]) => ({
        index: ETH1,
        address,
        seconds: Math.max(0, Math.ceil((hosts.get(hostOf(rt))! - performance.now()) / 1000)),
      })),
    putLeasedAddress(rt, _, address, seconds) {
      if (isSilenced(hostOf(rt))) return
      if (performance.now() >= (lifetimes.get(address)?.get(hostOf(rt)) ?? 0)) takeovers.push(address)
      lifetimes.set(address, (lifetimes.get(address) ?? new Map()).set(hostOf(rt), performance.now() + 1000 * seconds))
      if (answering(address).length > 1) overlaps.push([address, ...answering(address)])
    },
    removeLeasedAddress(rt, _, address) {
      if (isSilenced(hostOf(rt))) return
      lifetimes.get(address)?.delete(hostOf(rt))
      removalsMs.set(hostOf(rt), performance.now())
    },
  },
})
