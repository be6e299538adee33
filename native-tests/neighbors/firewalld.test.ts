// tapmesh beside firewalld with its default configuration.
import { FAMILIES } from '../harness/families.ts'
import type { Running } from '../harness/running.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { Docker, DOCKERD } from '../integrations/docker.ts'
import { FirewallScenario, NODE, useFirewallLab } from './firewall-lab.ts'

const lab = useFirewallLab('firewalld')

/** The system bus of the lab's node. It has no polkit, so firewalld admits only root. */
const BUS = `<busconfig>
  <listen>unix:path=/run/dbus/system_bus_socket</listen>
  <policy user="root"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy>
</busconfig>`

let daemon: Running

const scenario = new FirewallScenario(lab, {
  name: 'firewalld',
  commands: /^firewall-cmd /,
  configure: () =>
    lab.sh(NODE, `cp -a /etc/firewalld /run/firewalld.original
    mkdir /run/dbus; echo '${BUS}' >/run/dbus/bus.conf; dbus-daemon --config-file /run/dbus/bus.conf --fork`),
  async start() {
    daemon = lab.start(NODE, 'firewalld', '--nofork')
    await until('firewalld runs', async () => (await lab.run(NODE, 'firewall-cmd', '--state')).code === 0)
  },
  reload: () => lab.out(NODE, 'firewall-cmd', '--reload'),
  async stop() {
    await lab.sh(NODE, 'kill "$(cat /run/firewalld.pid)"')
    await daemon.exited()
  },
  reset: () => lab.sh(NODE, 'rm -r /etc/firewalld; cp -a /run/firewalld.original /etc/firewalld'),
})
scenario.addTests()

scenario.addExtraTest('the fixes leave the IPv6 reverse path filter on, and doctor finds one that drops replies',
  async t => {
    t.match(await lab.out(NODE, 'nft', 'list', 'chain', 'inet', 'firewalld', 'filter_PREROUTING'), 'oif missing drop')
    // This one also filters IPv4, and runs before tapmesh replaces the source of an IPv6 reply.
    await lab.out(NODE, 'nft', `table inet early {
    chain check { type filter hook prerouting priority raw; meta l4proto tcp fib saddr . iif oif missing drop; }; }`)
    for (const { host, name, ofNode } of FAMILIES) {
      t.notOk(await scenario.answers('client', host(ofNode(NODE)), 8080), `${name} is blocked`)
    }
    await scenario.applyFixes(t, /table inet early drops replies to clients over IPv6/, /^nft insert rule inet early /)
    await scenario.untilWorking(t, 'after the fix')
    await lab.out(NODE, 'nft', 'delete table inet early')
  })

scenario.addExtraTest('the fix follows the zone of the interface, and covers outgoing traffic and an exposed network',
  async t => {
    await lab.client(NODE).exposeNetwork('dual', { route: true })
    await lab.bareTask('node2', 'far', 'dual,ip=10.0.1.100')
    await lab.out('client', 'ip', 'route', 'add', '10.0.1.0/24', 'via', '192.168.56.11')
    await lab.sh(NODE, `firewall-cmd --permanent --zone=dmz --add-interface=eth1
    echo '<policy target="CONTINUE"><ingress-zone name="HOST"/><egress-zone name="ANY"/>
      <rule><protocol value="udp"/><drop/></rule></policy>' >/etc/firewalld/policies/no-udp.xml
    firewall-cmd --reload`)
    await scenario.applyFixes(t, /firewalld drops traffic to 7946\/udp of other nodes/)
    t.match(await lab.out(NODE, 'firewall-cmd', '--zone=dmz', '--list-rich-rules'), 'port="4789"')
    for (const from of [NODE, 'client']) await untilReached(lab, from, '10.0.1.100')
    await scenario.untilWorking(t, 'after the fix')
  })

scenario.addExtraTest("the fix for Docker's FORWARD policy survives a reload of firewalld and a restart of Docker",
  async t => {
    const docker = new Docker(lab, NODE)
    const start = () => docker.start('--iptables=true', '--bridge=')
    await docker.prepare()
    await start()
    await scenario.applyFixes(t, /chain FORWARD of iptables-nft drops inbound traffic to 8080/)
    await until('Docker has restored its policy after the reload',
      async () => (await lab.out(NODE, 'iptables-nft', '-S', 'FORWARD')).includes('-P FORWARD DROP'))
    await scenario.untilWorking(t, 'after the fix')
    await docker.stop()
    await start()
    await scenario.untilWorking(t, 'after a restart of Docker')
    await docker.stop()
  }, { files: [DOCKERD] })
