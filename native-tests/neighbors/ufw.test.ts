// tapmesh beside ufw with its default policies.
import { removeObjects } from '../harness/reset.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { Docker, DOCKERD } from '../integrations/docker.ts'
import { applyShownFixes, commandsOf } from './firewall-guide.ts'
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

scenario.addExtraTest('with outgoing traffic denied, the fix covers other nodes and an exposed network', async t => {
  await lab.client(NODE).exposeNetwork('dual', { route: true })
  await lab.bareTask('node2', 'far', 'dual,ip=10.0.1.100')
  await lab.out('client', 'ip', 'route', 'add', '10.0.1.0/24', 'via', '192.168.56.11')
  await lab.out(NODE, 'ufw', 'default', 'deny', 'outgoing')
  await scenario.applyFixes(t, /ufw drops traffic from this host to tmh/)
  for (const from of [NODE, 'client']) await untilReached(lab, from, '10.0.1.100')
  await scenario.untilWorking(t, 'after the fix')
})

scenario.addExtraTest("without ufw, the guide's fix for Docker opens a published port", async t => {
  await lab.sh(NODE, 'ufw disable; nft flush ruleset; mkdir -p /run/systemd/units')
  // As if systemd had started Docker.
  await lab.out(NODE, 'touch', '/run/systemd/units/invocation:docker.service')
  const docker = new Docker(lab, NODE)
  await docker.prepare()
  await docker.start('--iptables=true', '--bridge=')
  t.notOk(await scenario.answers('client', '192.168.56.11', 8080), 'the published port is blocked')
  await applyShownFixes(t, lab, 'Docker')
  await until('a client reaches the task', () => scenario.answers('client', '192.168.56.11', 8080))
  await docker.stop()
}, { files: [DOCKERD] })

scenario.addExtraTest('without ufw, the commands of the guide open nftables', async t => {
  await lab.client(NODE).hideNetwork('dual')
  await removeObjects(lab)
  await lab.sh(NODE, 'ufw disable; nft flush ruleset')
  const start = () =>
    lab.out(NODE, 'nft', `table inet filter {
    chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established accept; }
    chain forward { type filter hook forward priority 0; policy drop; }; }`)
  await scenario.followGuide(t, 'nft', start, () => lab.sh(NODE, commandsOf('nftables and iptables', 'nft')))
})
