// Nebula with its default cipher, AES-256-GCM, and the largest MTU that the underlay allows.
import { copyFileSync, writeFileSync } from 'node:fs'
import { fileIn, type Host } from '../../common/hosts.ts'
import { firstMatch } from '../../common/machine.ts'
import { onBoth, type Subject, tunnelAddress } from '../subjects.ts'

const PORT = 4242
const MTU = 1440
const BUFFER_OCTETS = 8 << 20
const AUTHORITY = ['/run/ca.crt', '/run/ca.key'] as const

const subjectOf = (name: string, hasOffloads: boolean): Subject => ({
  name,
  needs: { nebula: 'nebula', 'nebula-cert': 'nebula' },
  version: () => firstMatch(['nebula', '-version'], /Version: (\S+)/),
  async raise(hosts) {
    const [one, two] = hosts
    await one.run(['nebula-cert', 'ca', '-name', 'bench', '-out-crt', AUTHORITY[0], '-out-key', AUTHORITY[1]])
    for (const path of AUTHORITY) copyFileSync(fileIn(one, path), fileIn(two, path))
    const daemons = await onBoth(hosts, async (host, other) => {
      await host.run(['nebula-cert', 'sign', '-ca-crt', AUTHORITY[0], '-ca-key', AUTHORITY[1], '-name', host.name,
        '-ip', `${tunnelAddress(host)}/24`, '-out-crt', '/run/host.crt', '-out-key', '/run/host.key'])
      writeFileSync(fileIn(host, '/run/nebula.yml'), JSON.stringify(configOf(host, other, hasOffloads)))
      return host.start(['nebula', '-config', '/run/nebula.yml'], null, /interface is active/)
    })
    const ends = await onBoth(hosts, async host => ({ host, netns: null, address: tunnelAddress(host) }))
    return { mtu: MTU, ends, daemons }
  },
})

export const nebula = subjectOf('nebula', false)
/** Nebula has had GSO and GRO since 1.12.0, but disables them by default. */
export const nebulaGso = subjectOf('nebula-gso', true)

function configOf(host: Host, other: Host, hasOffloads: boolean): object {
  const all = [{ port: 'any', proto: 'any', host: 'any' }]
  return {
    pki: { ca: AUTHORITY[0], cert: '/run/host.crt', key: '/run/host.key' },
    static_host_map: { [tunnelAddress(other)]: [`${other.address}:${PORT}`] },
    listen: { host: host.address, port: PORT, read_buffer: BUFFER_OCTETS, write_buffer: BUFFER_OCTETS,
      udp_offloads: hasOffloads },
    tun: { mtu: MTU, use_offloads: hasOffloads },
    firewall: { inbound: all, outbound: all },
  }
}
