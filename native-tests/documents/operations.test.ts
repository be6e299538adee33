// The guides to operating a cluster print what their pages show. Those that need apt are in package/debian.test.ts.
import { DEATH_DEADLINE_MS, stateOf, untilEqual } from '../harness/cluster.ts'
import { EXAMPLE_DIRECTORY } from '../harness/examples.ts'
import type { Lab } from '../harness/lab.ts'
import { type Page, sequelOf, type StandIn, testPages } from '../harness/pages.ts'
import { changePublicAddress } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'
import { guide } from './guide.ts'

/** Lab hosts have no systemd. */
const standIns: StandIn<Lab>[] = [
  [/^systemctl stop tapmesh$/, ({ host }, lab) => lab.daemon(host, 'stop')],
  [/^systemctl enable --now --quiet tapmesh$/, ({ host }, lab) => lab.daemon(host, 'start')],
  [/^systemctl restart tapmesh$/, ({ host }, lab) => lab.daemon(host, 'planned-restart')],
]

const OPTIONS: Partial<Page> = {
  standIns,
  retried: /^tapmesh (?:doctor|volume ls|exec db\.1 -- cat)/,
  varying: [[/\b\d+ checks/g, 'N checks'], [/(?<= )\d+\.\d+\.\d+(?:-dev)?$/g, 'VERSION']],
}

/** A part of a guide that forms or dissolves its cluster, and therefore ends by removing its lab. */
const part = (name: string, options: Partial<Page>): Page => ({ path: `docs/how-to/${name}.md`, ...OPTIONS,
  ...options })

/** Everything that the checklist asks for. */
async function prepareForProduction(lab: Lab): Promise<void> {
  for (const node of lab.nodes) {
    await lab.out(node, 'nft', `table inet filter { chain input { type filter hook input priority 0;
      ip saddr != 192.168.56.11-192.168.56.13 meta l4proto { tcp, udp } th dport { 4789, 7946 } drop; }; }`)
  }
  await lab.sh('node1', `echo 'metrics: {listen: "192.168.56.11:9464"}' >>/etc/tapmesh/tapmesh.yaml
    kill -HUP "$(cat /run/tapmesh/tapmesh.pid)"
    for name in ingress private; do tapmesh network create --opt encrypted $name; done
    tapmesh service create -q --name db --network private --on-node-loss wait --constraint node.hostname==node3 \
      --mount source=db-data,target=/srv -- sleep infinity`)
}

async function untilVoting(lab: Lab): Promise<void> {
  await untilEqual(lab)
  await until('three managers vote', async () => (await lab.status('node1')).cluster?.voters?.length === 3)
}

async function loseDisk(lab: Lab): Promise<void> {
  await untilEqual(lab)
  await lab.daemon('node1', 'stop')
  await lab.sh('node1', `test -s ${EXAMPLE_DIRECTORY}/node1.tar.gz; rm -rf /var/lib/tapmesh/*`)
  await lab.daemon('node1', 'start')
}

async function loseMajority(lab: Lab): Promise<void> {
  await untilVoting(lab)
  for (const node of ['node2', 'node3']) await lab.daemon(node, 'kill')
  for (const node of ['node2', 'node3']) {
    await until(`${node} is down`, async () => await stateOf(lab, 'node1', node) === 'dead', DEATH_DEADLINE_MS)
  }
}

const needs = { tools: ['curl', 'nft', 'tar'] }
/** Pages wait for nodes to be declared dead. */
const timers = { failureDetectionMultiplier: 4 }

testPages({ nodes: 3, peers: 'cluster', needs }, [guide('production', { ...OPTIONS, setUp: prepareForProduction })])

testPages({ nodes: 3, peers: 'cluster', needs, timers }, [
  guide('move-a-volume', OPTIONS),
  guide('maintain', { ...OPTIONS, setUp: untilVoting }),
  part('back-up', { until: 'Restore', setUp: untilVoting }),
  part('back-up', { from: 'Restore', until: 'Recover from a lost majority', setUp: loseDisk }),
  part('back-up', { from: 'Recover from a lost majority', sequel: sequelOf('back-up'), setUp: loseMajority }),
])

testPages({ nodes: 2, peers: 'none', nat: '1,2', needs, timers }, [
  part('nat', { until: 'Change a public address' }),
  part('nat', { from: 'Change a public address', sequel: sequelOf('nat'),
    setUp: lab => changePublicAddress(lab, '192.168.56.22') }),
])
