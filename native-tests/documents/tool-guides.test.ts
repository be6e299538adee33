// The guides to disk space, monitoring and Docker tools print what they show, with the real Prometheus, docker CLI,
// Compose and Traefik.
import { join } from 'node:path'
import { loadImage, makeRootfs } from '../harness/images.ts'
import { type Lab, ROOT } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { testPages } from '../harness/pages.ts'
import { guide, install } from './guide.ts'

const { compose, docker, prometheus, traefik } = DOCKER_CLIENTS
const monitoring = join(ROOT, 'monitoring')

const needs = { dockerClients: true, tools: ['curl', 'jq', 'podman', 'crun'], files: ['/bin/busybox'] }

const labsWithDocker = new WeakSet<Lab>()

/** Once for each lab, because the kernel stacks only two overlay mounts on /usr. */
async function installDocker(lab: Lab): Promise<void> {
  if (labsWithDocker.has(lab)) return
  labsWithDocker.add(lab)
  await install(lab, { '/usr/local/sbin/docker': docker, '/usr/local/sbin/traefik': traefik,
    '/usr/local/lib/docker/cli-plugins/docker-compose': compose })
  // As in docs/reference/lab.md. podman would warn about a default network whose CNI plugins are not installed.
  await lab.sh('node1', `rm -f /etc/cni/net.d/*podman*
    echo 'storage = { driver = "vfs", graphroot = "/run/podman/store", runroot = "/run/podman/run" }' \
      >/etc/containers/storage.conf`)
  await makeRootfs(lab, 'node1', '/run/box')
  await lab.sh('node1', 'mkdir -p /run/box/tmp')
  await loadImage(lab, 'node1', 'docker.io/library/busybox:latest', '/run/box', {})
}

testPages({ nodes: 3, peers: 'cluster', needs }, [
  guide('free-disk-space', { varying: [[/[\d.]+(?:[KM]i)?B(?: \(\d+%\))?/g, 'SIZE']] }),
  guide('monitor', {
    setUp: lab =>
      install(lab, { '/usr/local/sbin/prometheus': prometheus, '/usr/share/tapmesh/monitoring': monitoring }),
  }),
  guide('docker-api', {
    varying: [[/[\d.]+(?:%|[kKMGT]?i?B\b)/g, 'AMOUNT'], [/(?<=AMOUNT +)\d+$/g, 'PIDS']],
    setUp: installDocker,
  }),
  guide('share-a-network', { setUp: installDocker }),
])
