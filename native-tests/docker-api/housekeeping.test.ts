// Disk space with the real docker CLI and podman: archives, tags, sizes, prunes, and the automatic removal of images.
import { podmanWords, pushImage } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', registry: true,
  needs: { dockerClients: true, tools: ['podman', 'docker-registry', 'crun'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const DOCKER =
  `env DOCKER_HOST=unix:///run/tapmesh/docker.sock DOCKER_CONFIG=/run/docker-config ${DOCKER_CLIENTS.docker}`
const PODMAN = podmanWords.join(' ')
const DB = 'registry:5000/db:1'

const sh = (script: string) =>
  lab.sh(NODE, `docker() { ${DOCKER} "$@"; }; mkdir -p /run/work; cd /run/work; ${script}`).then(output =>
    output.trim()
  )
const failure = (script: string) => sh(`! ${script} 2>&1`)
const ids = async () => (await lab.client(NODE).images()).map(({ id }) => id).sort()

lab.test('a service without tasks keeps its volume, and its image can have a second tag', async t => {
  await pushImage(lab, NODE, 'db:1')
  await sh(`tapmesh service create -d --name db --replicas 0 --mount source=data,target=/data ${DB}
    tapmesh volume create data; tapmesh volume create scratch; tapmesh image tag ${DB} keep/db:1`)
  t.equal(await sh('tapmesh volume prune --all --force'), 'Deleted Volumes:\nscratch')
  t.equal(await sh('docker rmi keep/db:1'), 'Untagged: keep/db:1')
})

lab.test('an image is imported, tagged, saved and loaded', async t => {
  await lab.tapmesh(NODE, 'network', 'create', '--attachable', 'mynet')
  const id = await sh(`mkdir -p root/bin; cp /bin/busybox root/bin
    tar -C root -cz . | docker import -m first -c 'CMD ["busybox","echo","imported"]' -c 'LABEL a=b' - mine:1`)
  t.equal(await sh('docker images -q --no-trunc --filter label=a=b'), id)
  t.match(await sh('docker history mine:1'), new RegExp(`\n${id.slice(7, 19)} .*MB +first$`))
  t.match(await sh('docker tag mine:1 mine:2; docker save -o mine.tar mine; docker rmi mine:1 mine:2'),
    `Deleted: ${id}`)
  t.equal(await sh(`docker tag ${DB} mine:1; tapmesh run --network mynet --rm mine:1 cat /data/file`), 'first')
  // As Docker writes it.
  await sh('mkdir saved; tar -C saved -xf mine.tar; sed -i s,docker.io/library/,,g saved/manifest.json')
  t.equal(await sh('tar -C saved -cz . | docker load | sort'), 'Loaded image: mine:1\nLoaded image: mine:2')
  t.notMatch(await sh('tapmesh images'), 'localhost/')
  t.equal(await sh('tapmesh run --network mynet --rm mine:1'), 'imported', 'tasks follow a tag that a load has moved')
  t.equal(await sh(`tapmesh save ${id} | docker load`), `Loaded image ID: ${id}`)
  t.match(await failure('head -c 100000 mine.tar | docker load'), /cannot load the archive: it is truncated/)
  t.match(await failure('gzip <mine.tar | head -c 1000 | docker load'), /cannot decompress the archive/)
  t.match(await failure('echo text | docker import -'), /cannot import the archive/)
  t.match(await failure('echo FROM scratch | docker build -'), /builds no images.*podman build/)
  t.match(await failure('docker push mine:1'), /podman push/)
  t.equal(await sh('ls /var/lib/tapmesh/images/archives'), '')
})

lab.test('sizes agree with what a task wrote, and shared layers count once', async t => {
  await sh(`tapmesh run --network mynet --name writer -v data:/data -v /anonymous ${DB} sh -c \
    'head -c 3000000 /dev/zero >/big; head -c 5000000 /dev/zero >/data/big; ln -s /usr /data/link'`)
  t.match(await sh('docker system df'),
    /\nImages +2 +1 .*\nContainers +1 +0 +3\.0\d*MB .*\nLocal Volumes +2 +2 +5\.0\d*MB +0B/)
  t.match(await sh('docker ps -as --format {{.Size}}'), /^3(?:\.0\d)?MB \(virtual [4-6][.\d]*MB\)$/)
  const before = (await lab.client(NODE).diskUsage()).images.bytes
  await sh(`mkdir child; head -c 1000000 /dev/zero >child/more; printf 'FROM ${DB}\\nCOPY more /\\n' >child/Dockerfile
    ${PODMAN} build -q --pull=never -t registry:5000/child:1 child; ${PODMAN} push -q registry:5000/child:1
    docker pull registry:5000/child:1`)
  t.equal(Math.round(((await lab.client(NODE).diskUsage()).images.bytes - before) / 100_000), 10)
})

lab.test('above the threshold, only unneeded images from a registry are removed', async t => {
  const client = lab.client(NODE)
  // Nodes pull the images of services by digest.
  const { digests, id: child } = await client.pullImage('registry:5000/child:1')
  await client.removeImage(child)
  await client.pullImage(digests[0]!)
  const { id: previous } = await client.pullImage(DB)
  await client.removeTask('writer')
  // The image of the rollback loses its tag, and is the base of one that is removed.
  await pushImage(lab, NODE, 'db:1', { word: 'new' })
  await client.updateService('db', { image: DB })
  await sh(`echo 'images: {pruneAbovePercent: 0, keepUnusedSeconds: 1}' >>/etc/tapmesh/tapmesh.yaml
    kill -HUP "$(cat /run/tapmesh/tapmesh.pid)"`)
  await until('the node has removed images', async () => {
    await client.pullImage(DB)
    return (await lab.log(NODE)).includes('removed unused images')
  })
  // The client rounds a relative time down to a whole second, which would leave out the latest event.
  t.match(await sh(`docker events --since 0 --until $(date +%s.%N) --filter image=sha256:${child} \
    --format {{.Action}}`), /delete\ndelete$/)
  t.same((await client.images()).map(({ id, names }) => names.sort()[0] ?? id).sort(),
    [previous, DB, 'docker.io/library/mine:1'].sort())
})

lab.test('a prune of everything keeps what a service and its rollback need', async t => {
  await sh('docker create --name created -v kept:/kept mine:1')
  t.equal(await sh('docker image prune -af'), 'Total reclaimed space: 0B', 'a container that never ran holds its image')
  t.equal(await sh('docker volume prune -af --filter label=none; docker volume ls -qf dangling=false'),
    'Total reclaimed space: 0B\ndata\nkept')
  t.match(await sh('docker system prune -af --volumes'),
    /^Deleted Containers:\n\w{64}\n\nDeleted Networks:\nmynet\n\nDeleted Volumes:\n\w{64}\n\nDeleted Images:[^]*mine:1/)
  t.match(await sh('docker volume prune -af'), /^Deleted Volumes:\nkept\n\n/)
  t.equal((await ids()).length, 2)
  await lab.client(NODE).removeService('db')
  t.match(await sh('docker volume prune -af'), /^Deleted Volumes:\ndata\n\nTotal reclaimed space: 5\.0\d*MB$/)
  await sh('tapmesh system prune -af')
  t.same(await ids(), [])
})
