// The guides to services, published ports and migration print what they show.
import type { Test } from 'tap'
import { pushImage } from '../harness/images.ts'
import type { Lab } from '../harness/lab.ts'
import { partOf, testPages } from '../harness/pages.ts'
import { until } from '../harness/wait.ts'
import { guide } from './guide.ts'

/** The lab's registry takes the place of the guide's, and a busybox web server that of nginx. */
async function provideNginx(lab: Lab): Promise<void> {
  for (const tag of ['1.27', '1.28']) {
    await pushImage(lab, 'client', `library/nginx:${tag}`, {
      word: `${tag} <title>Welcome to nginx!</title>`,
      changes: ['STOPSIGNAL SIGKILL'],
      architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    })
  }
  for (const node of lab.nodes) {
    await lab.sh(node,
      `printf '%s\\n' '[[registry]]' 'prefix = "docker.io"' 'location = "registry:5000"' 'insecure = true' \\
      >/etc/containers/registries.conf`)
  }
}

/** The complete commands in the table of commands that differ from Swarm's, and what each shows of a service with a published port. */
const REPLACEMENTS = {
  'lb ls': /^FWM +\d+ rr\n +-> 10\./m,
  'lb flows': /192\.168\.56\.11:8089/,
  'lb rules': /8089 +0x\w+ +moved$/m,
  'tapmesh host plan': /8089/,
  'nft list table ip tapmesh_ports': /8089/,
  'ip netns': /^tm-moved\./m,
}

async function checkCommandTable(t: Test, lab: Lab): Promise<void> {
  const table = partOf({ path: 'docs/reference/swarm-differences.md', from: 'Commands that differ',
    until: 'Behavior that differs' }).join('\n')
  await lab.sh('node1',
    'tapmesh service create -q --name moved -p 8089:80 --constraint node.hostname==node1 -- tapmesh whoami')
  const client = lab.start('client', 'sh', '-c', 'while sleep 1; do curl -s -m 5 192.168.56.11:8089; done')
  t.teardown(() => client.stop())
  for (const [command, shown] of Object.entries(REPLACEMENTS)) {
    t.ok(table.includes(`\`${command}\``), `the table has ${command}`)
    await until(`${command} shows ${shown}`,
      async () => shown.test((await lab.run('node1', 'sh', '-c', command.replace(/^lb/, 'tapmesh lb'))).stdout))
  }
}

const needs = { tools: ['curl', 'python3', 'haproxy', 'podman', 'crun', 'docker-registry'], files: ['/bin/busybox'] }

testPages({ nodes: 3, peers: 'cluster', registry: true, needs }, [
  guide('services-and-stacks', {
    setUp: provideNginx,
    // The command reports the rollback or the failed task, whichever it sees first.
    varying: [[/(?<=did not converge: )[^;]+/g, 'CAUSE'], [/(?<=last output of )\S+ on \w+/g, 'TASK']],
  }),
  guide('publish-ports', { check: checkCommandTable }),
])
