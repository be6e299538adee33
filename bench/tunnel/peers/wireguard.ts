// wireguard-go, configured through its control socket.
import { generateKeyPairSync } from 'node:crypto'
import { existsSync } from 'node:fs'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { BenchError, fileIn, type Host, waitUntil } from '../../common/hosts.ts'
import { firstMatch } from '../../common/machine.ts'
import { configure, onBoth, type Subject } from '../subjects.ts'

const DEVICE = 'wg0'
const PORT = 51_820
const MTU = 1440
const START_TIMEOUT_MS = 15_000

export const wireguardGo: Subject = {
  name: 'wireguard-go',
  needs: { 'wireguard-go': 'wireguard-go' },
  version: () => firstMatch(['wireguard-go', '--version'], /wireguard-go v?(\S+)/),
  async raise(hosts) {
    const keys = { 1: makeKeys(), 2: makeKeys() }
    const daemons = await onBoth(hosts, async (host, other) => {
      const daemon = await host.start(['wireguard-go', '--foreground', DEVICE])
      await sendSettings(host, { private_key: keys[host.index].secret, listen_port: PORT,
        public_key: keys[other.index].shared, endpoint: `${other.address}:${PORT}`, allowed_ip: '0.0.0.0/0' })
      return daemon
    })
    return { mtu: MTU, ends: await onBoth(hosts, host => configure(host, null, DEVICE, MTU)), daemons }
  },
}

function makeKeys(): { secret: string; shared: string } {
  const { d = '', x = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' })
  return { secret: Buffer.from(d, 'base64url').toString('hex'), shared: Buffer.from(x, 'base64url').toString('hex') }
}

async function sendSettings(host: Host, settings: Readonly<Record<string, string | number>>): Promise<void> {
  const path = fileIn(host, `/run/wireguard/${DEVICE}.sock`)
  await waitUntil(() => existsSync(path), START_TIMEOUT_MS, `${host.name}: the socket of wireguard-go`)
  const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`)
  const reply = await text(connect(path).end(`set=1\n${lines.join('')}\n`))
  if (reply.trim() !== 'errno=0') throw new BenchError(`${host.name}: wireguard-go refused its settings: ${reply}`)
}
