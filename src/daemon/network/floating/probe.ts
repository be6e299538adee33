// Asks a link whether another host has some addresses.
import { type Clock, sleep } from '../../../base/clock.ts'
import { ipOfOctets, octetsOfIp } from '../../../kernel/ip-octets.ts'
import { macOctets } from '../../../kernel/netlink/message.ts'
import { openLinkSocket } from '../../../kernel/socket/link-socket.ts'
import { addressProbe, claimIn } from '../../../wire/address-claims.ts'
import type { LanDevice } from './place.ts'

const PROBES = 3
const GAP_MS = 300
/** A flood of ARP must not occupy the daemon. */
const FRAMES_MAX = 4096

/**
 * @param ownMacs of this host, whose other interfaces on the link may reply too
 * @returns the MAC of another host for each address that has one
 * @throws KernelError
 */
export async function probeLink(clock: Clock, device: LanDevice, addresses: readonly string[],
  ownMacs: readonly (string | null)[]): Promise<Map<string, string>> {
  const found = new Map<string, string>()
  const socket = openLinkSocket(device.index)
  try {
    for (let probes = 0; probes < PROBES && found.size < addresses.length; probes++) {
      for (const address of addresses)
        socket.send(device.index, addressProbe(octetsOfIp(address), macOctets(device.mac)))
      await sleep(clock, GAP_MS)
      for (let frames = 0, frame; frames < FRAMES_MAX && (frame = socket.receive()) !== null; frames++) {
        const claim = claimIn(frame)
        if (claim === null) continue
        const address = ipOfOctets(Buffer.from(claim.address))
        const mac = Buffer.from(claim.mac).toString('hex').replace(/..(?!$)/g, '$&:')
        if (addresses.includes(address) && !ownMacs.includes(mac)) found.set(address, mac)
      }
    }
    return found
  } finally {
    socket.close()
  }
}
