// The guides to services, published ports, databases and migration print what they show.
import { join } from 'node:path'
import { pushImage } from '../harness/images.ts'
import { type Lab, ROOT } from '../harness/lab.ts'
import { testPages } from '../harness/pages.ts'
import { guide, install } from './guide.ts'

/** By scripts/setup --full. */
const ETCD = join(ROOT, 'node_modules', '.databases', 'usr', 'bin', 'etcd')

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

const needs = { tools: ['curl', 'python3', 'haproxy', 'podman', 'crun', 'docker-registry'],
  files: ['/bin/busybox', ETCD] }

testPages({ nodes: 3, peers: 'cluster', registry: true, needs }, [
  guide('services-and-stacks', {
    setUp: provideNginx,
    // The command reports the rollback or the failed task, whichever it sees first.
    varying: [[/(?<=did not converge: )[^;]+/g, 'CAUSE']],
  }),
  guide('publish-ports'),
  guide('migrate-from-swarm'),
  guide('databases', {
    setUp: lab => install(lab, { '/usr/local/sbin/etcd': ETCD, '/usr/local/sbin/etcdctl': `${ETCD}ctl` }),
  }),
])
