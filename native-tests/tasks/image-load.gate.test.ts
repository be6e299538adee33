// An image from an archive runs in a lab that has no registry.
// job: tasks 2
import { loadImage, makeRootfs } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'

const lab = useLab({ nodes: 1, needs: { tools: ['podman', 'crun', 'tar'], files: ['/bin/busybox'] } })
const NODE = 'node1'

lab.test('an image runs after image load, without a registry', async t => {
  await makeRootfs(lab, NODE, '/run/hello')
  await lab.sh(NODE, "echo 'from the image' >/run/hello/greeting")
  await lab.createNetwork('mynet', [NODE])
  t.match(await loadImage(lab, NODE, 'localhost/hello:1', '/run/hello', { Cmd: ['cat', '/greeting'] }),
    'localhost/hello:1')
  t.equal(await lab.tapmesh(NODE, 'run', '--rm', '--network', 'mynet', 'localhost/hello:1'), 'from the image')
  await lab.client(NODE).removeImage('localhost/hello:1')
  t.same(await lab.client(NODE).images(), [])
})
