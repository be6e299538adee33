// wg-quick sends all traffic of a host with tapmesh through a VPN. Its two routing rules have no priority, so the kernel
// puts them before every other rule but the one with priority 0.
import { FAMILIES } from '../harness/families.ts'
import { withPort } from './echo.ts'
import { flushRuleset, testNeighbor, useSharedHosts } from './scenario.ts'
import { wgQuick, WIREGUARD_TOOLS } from './wg-quick.ts'
import { HOST_PORT, PUBLISHED_PORT } from './workload.ts'

const lab = useSharedHosts({ tools: WIREGUARD_TOOLS })
const SERVER = 'inet'
const CLIENT_ADDRESSES = ['10.99.0.2', 'fd00:99::2']
/** Addresses of the VPN server that only the tunnel leads to, and only by its default route. */
const BEHIND_VPN = ['203.0.113.8', '2001:db8:113::8']

async function createKeys(host: string): Promise<{ privateKey: string; publicKey: string }> {
  const [privateKey = '', publicKey = ''] = (await lab.sh(host, 'key=$(wg genkey); echo "$key"; wg pubkey <<<"$key"'))
    .split('\n')
  return { privateKey, publicKey }
}

async function configure(node: string): Promise<void> {
  const [server, client] = await Promise.all([createKeys(SERVER), createKeys(node)])
  const write = (host: string, text: string): Promise<string> =>
    lab.sh(host, `install -D -m 600 /dev/stdin /etc/wireguard/wg0.conf <<FILE\n${text}\nFILE`)
  await write(SERVER, `[Interface]
    PrivateKey = ${server.privateKey}
    ListenPort = 51820
    Address = ${BEHIND_VPN}
    [Peer]
    PublicKey = ${client.publicKey}
    AllowedIPs = ${CLIENT_ADDRESSES}`)
  await write(node, `[Interface]
    PrivateKey = ${client.privateKey}
    Address = ${CLIENT_ADDRESSES}
    # The default of wg-quick, which wg syncconf would otherwise clear.
    FwMark = 51820
    [Peer]
    PublicKey = ${server.publicKey}
    Endpoint = ${FAMILIES[0].inet}:51820
    AllowedIPs = 0.0.0.0/0, ::/0`)
}

testNeighbor(lab, 'wg-quick', node => ({
  start: {
    name: 'wg-quick up',
    run: async () => {
      await configure(node)
      await wgQuick(lab, SERVER, 'up')
      await wgQuick(lab, node, 'up')
    },
  },
  steps: [
    { name: 'wg-quick reloads', run: () => lab.sh(node, 'wg syncconf wg0 <(wg-quick strip wg0)') },
    { name: 'wg-quick restarts', run: () => wgQuick(lab, node, 'down').then(() => wgQuick(lab, node, 'up')) },
    flushRuleset(lab, node),
  ],
  paths: async () => [{ from: node, to: withPort(HOST_PORT, ...BEHIND_VPN) }],
  tapmeshPaths: task => [
    { from: task, to: withPort(HOST_PORT, ...BEHIND_VPN) },
    ...[SERVER, node].map(from => ({ from, to: withPort(PUBLISHED_PORT, ...CLIENT_ADDRESSES) })),
  ],
  stop: () => Promise.all([node, SERVER].map(host => wgQuick(lab, host, 'down'))),
}))
