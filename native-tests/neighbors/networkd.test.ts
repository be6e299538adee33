// systemd-networkd manages the uplinks of a host with tapmesh. By default it deletes every routing rule that it has
// not configured itself, and the other routes of its interfaces.
import { until } from '../harness/wait.ts'
import { flushRuleset, testNeighbor, useSharedHosts } from './scenario.ts'
import { addressesOf, INTERNET } from './workload.ts'

const NETWORKD = '/lib/systemd/systemd-networkd'
const LOG = '/run/networkd.log'
const lab = useSharedHosts({ tools: ['networkctl', 'dbus-daemon'], files: [NETWORKD] })

/** With a read-only /sys, networkd does not wait for udev. It sees none of the machine's own configuration. */
const START = `mount -o remount,bind,ro /sys
  mount -t tmpfs none /etc/systemd
  ${NETWORKD} >${LOG} 2>&1 &
  echo $! >/run/networkd.pid`

/** networkd 252 fails to adopt an existing address whose broadcast address differs, and the lab sets none. */
const addressSection = (address: string): string =>
  `[Address]\nAddress=${address}\n${address.includes(':') ? 'DuplicateAddressDetection=none' : 'Broadcast=no'}`

const networkFile = (device: string, addresses: readonly string[], settings = ''): string => `
  cat >/run/systemd/network/10-${device}.network <<FILE
[Match]
Name=${device}
[Network]
IPv6AcceptRA=no
${settings}
${addresses.map(addressSection).join('\n')}
FILE`

testNeighbor(lab, 'systemd-networkd', node => {
  const [ipv4, ipv6] = addressesOf(node)
  const eth0 = (...more: string[]): string =>
    networkFile('eth0', ['10.0.2.15/24', 'fd00:2::15/64', ...more], 'Gateway=10.0.2.2\nGateway=fd00:2::2')
  const log = (): Promise<string> => lab.out(node, 'cat', LOG)
  const untilConfigured = (): Promise<boolean> =>
    until('networkd has configured both uplinks', async () => {
      const { stdout } = await lab.run(node, 'networkctl', 'list', 'eth?')
      if (stdout.includes('failed')) throw new Error(`networkd has failed:\n${await log()}`)
      return stdout.match(/ routable +configured/g)?.length === 2
    })
  const start = async (): Promise<void> => {
    await lab.sh(node, `: >${LOG}; unshare --mount sh -ec '${START}'`)
    await until('networkd has started', async () => (await log()).includes('Enumeration completed'))
    await untilConfigured()
  }
  const stop = (): Promise<string> =>
    lab.sh(node, 'pid=$(</run/networkd.pid); kill $pid; timeout 60 tail --pid=$pid -s 0.05 -f /dev/null')
  return {
    start: {
      name: 'networkd starts',
      run: async () => {
        await lab.sh(node, `mkdir -p /run/dbus /run/systemd/network
          ${eth0()}
          ${networkFile('eth1', [`${ipv4}/24`, `${ipv6}/64`])}
          dbus-daemon --system --fork --nopidfile --nosyslog >/dev/null 2>&1`)
        await start()
      },
    },
    steps: [
      {
        name: 'networkd reloads a changed file',
        run: async () => {
          await lab.sh(node, `${eth0('10.0.2.16/24')}\nnetworkctl reload`)
          await until('eth0 has the new address',
            async () => (await lab.out(node, 'ip', 'address', 'show', 'dev', 'eth0')).includes('10.0.2.16'))
          await untilConfigured()
        },
      },
      { name: 'networkd restarts', run: () => stop().then(start) },
      // This deletes and restores the default routes.
      { name: 'networkd reconfigures eth0',
        run: () => lab.out(node, 'networkctl', 'reconfigure', 'eth0').then(untilConfigured) },
      flushRuleset(lab, node),
    ],
    paths: async () => [{ from: node, to: INTERNET }],
    stop,
  }
})
