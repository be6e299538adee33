// tapmesh beside ufw with its default policies.
import { untilReached } from '../harness/traffic.ts'
import { FirewallScenario, HOST_PORT, NODE, useFirewallLab } from './firewall-lab.ts'

const lab = useFirewallLab('ufw')

/** As the package's postinst does it. */
const configure = () =>
  lab.sh(NODE, `cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/ufw.conf /etc/ufw; ufw allow ${HOST_PORT}/tcp`)

const scenario = new FirewallScenario(lab, {
  name: 'ufw',
  commands: /^ufw /,
  configure,
  start: () => lab.out(NODE, 'ufw', '--force', 'enable'),
  reload: () => lab.out(NODE, 'ufw', 'reload'),
  stop: () => lab.out(NODE, 'ufw', 'disable'),
  reset: configure,
})
scenario.addTests()

lab.test('with outgoing traffic denied, the fix covers other nodes and an exposed network', async t => {
  await lab.client(NODE).exposeNetwork('dual', { route: true })
  await lab.bareTask('node2', 'far', 'dual,ip=10.0.1.100')
  await lab.out('client', 'ip', 'route', 'add', '10.0.1.0/24', 'via', '192.168.56.11')
  await lab.out(NODE, 'ufw', 'default', 'deny', 'outgoing')
  await scenario.applyFixes(t, /ufw drops traffic from this host to tmh/)
  for (const from of [NODE, 'client']) await untilReached(lab, from, '10.0.1.100')
  await scenario.untilWorking(t, 'after the fix')
})
