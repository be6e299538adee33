// An image from an archive runs in a lab that has no registry.
import { makeRootfs } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'

const lab = useLab({ nodes: 1, needs: { tools: ['podman', 'crun', 'tar'], files: ['/bin/busybox'] } })
const NODE = 'node1'

lab.test('an image runs after image load, without a registry', async t => {
  await makeRootfs(lab, NODE, '/run/hello')
  const config = { architecture: process.arch === 'x64' ? 'amd64' : process.arch, os: 'linux',
    config: { Cmd: ['cat', '/greeting'] }, rootfs: { type: 'layers', diff_ids: ['sha256:%s'] } }
  const manifest = [{ Config: 'config.json', RepoTags: ['localhost/hello:1'], Layers: ['layer.tar'] }]
  // The format of `docker save`.
  await lab.sh(NODE, `cd /run; echo 'from the image' >hello/greeting; tar -C hello -cf layer.tar .
    printf '${JSON.stringify(config)}' "$(sha256sum <layer.tar | cut -d' ' -f1)" >config.json
    echo '${JSON.stringify(manifest)}' >manifest.json
    tar -cf hello.tar manifest.json config.json layer.tar`)
  await lab.createNetwork('mynet', [NODE])
  t.match(await lab.tapmesh(NODE, 'image', 'load', '-i', '/run/hello.tar'), 'localhost/hello:1')
  t.equal(await lab.tapmesh(NODE, 'run', '--rm', '--network', 'mynet', 'localhost/hello:1'), 'from the image')
  await lab.client(NODE).removeImage('localhost/hello:1')
  t.same(await lab.client(NODE).images(), [])
})
