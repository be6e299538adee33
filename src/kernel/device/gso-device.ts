// Creates the device through which whole VXLAN GSO packets enter the host's stack; io/gso-device-port.ts writes to it.
// It is a TAP, because Linux rejects a tunnel GSO packet that has no room for an outer Ethernet header.
import { AbsentError, KernelError } from '../../base/errors.ts'
import {
  EINVAL, IFF_NO_PI, IFF_TAP, IFF_VNET_HDR, O_CLOEXEC, O_NONBLOCK, O_RDWR, TUN_F_CSUM, TUN_F_TSO4, TUN_F_TSO_ECN,
  TUN_F_UDP_TUNNEL_GSO, TUN_F_UDP_TUNNEL_GSO_CSUM, TUNSETIFF, TUNSETOFFLOAD, TUNSETVNETHDRSZ,
} from '../constants.ts'
import { TUNNEL_VNET_BYTES } from '../io/gso-device-port.ts'
import { close, ioctl, ioctlValue, open } from '../syscalls.ts'

const IFNAME_BYTES = 16
const IFREQ_BYTES = 40
const OFFLOADS = TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO_ECN | TUN_F_UDP_TUNNEL_GSO | TUN_F_UDP_TUNNEL_GSO_CSUM

/**
 * The device is not persistent: the kernel removes it with the returned descriptor.
 * @throws AbsentError before Linux 6.17; KernelError EBUSY if another process has a device of this name
 */
export function openGsoDevice(name: string): number {
  const check = (call: string, result: number): number => {
    if (result < 0) throw new KernelError(call, -result, { device: name })
    return result
  }
  const fd = check('open', open('/dev/net/tun', O_RDWR | O_NONBLOCK | O_CLOEXEC))
  try {
    const request = Buffer.alloc(IFREQ_BYTES)
    request.write(name)
    request.writeUint16LE(IFF_TAP | IFF_NO_PI | IFF_VNET_HDR, IFNAME_BYTES)
    check('TUNSETIFF', ioctl(fd, TUNSETIFF, request))
    // The kernel accepts the tunnel offloads only after the header size is set.
    check('TUNSETVNETHDRSZ', ioctl(fd, TUNSETVNETHDRSZ, new Uint8Array(Int32Array.of(TUNNEL_VNET_BYTES).buffer)))
    const result = ioctlValue(fd, TUNSETOFFLOAD, OFFLOADS)
    if (result === -EINVAL) throw new AbsentError('requires Linux 6.17 or later')
    check('TUNSETOFFLOAD', result)
    return fd
  } catch (error) {
    close(fd)
    throw error
  }
}
