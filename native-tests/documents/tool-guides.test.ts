// The guides to monitoring and Docker tools print what they show, with the real Prometheus, docker CLI and Traefik.
import { join } from 'node:path'
import { ROOT } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { testPages } from '../harness/pages.ts'
import { guide, install } from './guide.ts'

const { docker, prometheus, traefik } = DOCKER_CLIENTS
const monitoring = join(ROOT, 'monitoring')

testPages({ nodes: 3, peers: 'cluster', needs: { dockerClients: true, tools: ['curl', 'jq'] } }, [
  guide('monitor', {
    setUp: lab =>
      install(lab, { '/usr/local/sbin/prometheus': prometheus, '/usr/share/tapmesh/monitoring': monitoring }),
  }),
  guide('docker-api', {
    setUp: lab => install(lab, { '/usr/local/sbin/docker': docker, '/usr/local/sbin/traefik': traefik }),
  }),
])
