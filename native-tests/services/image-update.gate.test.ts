// A service with a published port moves to another image and back. tasks/images.test.ts covers registries.
// job: basics 4
import { loadImage, makeRootfs } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { ADAPTIVE, underLoad } from '../harness/request-load.ts'
import { untilSame } from '../harness/until-same.ts'
import { curl } from '../harness/traffic.ts'
import { untilStable } from '../networking/converged.ts'
import { addressOf, untilPublished } from '../networking/ingress-lab.ts'

const lab = useLab({ nodes: 2, peers: 'cluster',
  needs: { tools: ['podman', 'crun', 'curl'], files: ['/bin/busybox'] } })
const URLS = lab.nodes.map(node => `http://${addressOf(node)}:8080/`)

lab.test('an update of the image loses no request, and a rollback restores the old one', async t => {
  await makeRootfs(lab, 'node1', '/run/web')
  for (const tag of ['one', 'two']) {
    await lab.sh('node1', `echo 'Hostname: ${tag}' >/run/web/index.html`)
    await loadImage(lab, 'node1', `localhost/web:${tag}`, '/run/web', { Cmd: ['httpd', '-f', '-h', '/'] })
  }
  await lab.tapmesh('node1', 'service', 'create', '-q', '--name', 'web', '--constraint', 'node.hostname==node1',
    '-p', '8080:80', '--init', '--update-order', 'start-first', '--update-monitor', '200ms',
    '--rollback-monitor', '200ms', 'localhost/web:one')
  await untilStable(lab, 'web', 1, 80)
  await untilPublished(lab, 'web', 1, [{ published: 8080 }])

  const { faults, hosts } = await underLoad(lab, URLS, async untilServers => {
    await lab.tapmesh('node1', 'service', 'update', '-q', '--image', 'localhost/web:two', 'web')
    await untilServers(2)
  }, { ...ADAPTIVE, perSecond: 20 })
  t.same(faults, [])
  t.same(Object.keys(hosts).sort(), ['one', 'two'])

  await lab.tapmesh('node1', 'service', 'rollback', '-q', 'web')
  await untilSame(t, 'the page', () => curl(lab, 'client', URLS[1]!).catch(String), 'Hostname: one\n')
})
