// What a manager asks of registries for the real docker CLI. They run on the node's loopback, and every name leads to
// them, including those of Docker Hub. DOCKER_CLI selects another version of the CLI.
import { readFileSync } from 'node:fs'
import { loadImage, makeRootfs, podmanWords } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { serviceOf, untilConverged } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster',
  needs: { dockerClients: true, files: ['/bin/busybox'],
    tools: ['podman', 'skopeo', 'docker-registry', 'crun', 'python3', 'openssl', 'curl'] } })
const NODE = 'node1'
const DOCKER = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config',
  process.env['DOCKER_CLI'] ?? DOCKER_CLIENTS.docker]
const PODMAN = podmanWords.join(' ')
/** Plain HTTP, behind the relay; TLS with a password; nothing. All have the same images. */
const [OPEN, PRIVATE, DOWN] = ['127.0.0.1:5000', '127.0.0.1:5001', '127.0.0.1:5002']
const BEHIND_RELAY = '127.0.0.1:5003'
/** bcrypt of "secret". */
const SECRET_HASH = '$2b$05$xlyuBPIxkbYY5N.CXHfom.zZaiJE8R3HPWWWB9kx/ErbRx4vwaEua'

const SET_UP = `mkdir -p /etc/containers/certs.d/${PRIVATE}; cd /run
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=registry -keyout key.pem \
  -addext subjectAltName=IP:127.0.0.1 -out /etc/containers/certs.d/${PRIVATE}/ca.crt
echo 'joe:${SECRET_HASH}' >users
printf 'version: 0.1\\nstorage: {filesystem: {rootdirectory: /run/registry}}\\n' | tee open.yml >private.yml
echo 'http: {addr: "${BEHIND_RELAY}"}' >>open.yml
echo 'auth: {htpasswd: {realm: lab, path: /run/users}}
http: {addr: "${PRIVATE}", tls: {certificate: "/etc/containers/certs.d/${PRIVATE}/ca.crt", key: /run/key.pem}}' >>private.yml
cat >/etc/containers/registries.conf <<TOML
unqualified-search-registries = ["${DOWN}", "${OPEN}"]
short-name-mode = "disabled"
aliases = { nick = "${OPEN}/site", hidden = "${PRIVATE}/site" }
registry = [{ location = "${OPEN}", insecure = true },
  { prefix = "docker.io/library", location = "${OPEN}", insecure = true },
  { prefix = "docker.io", location = "${OPEN}", insecure = true },
  { prefix = "mirrored.test", location = "${DOWN}", mirror = [{ location = "${OPEN}", insecure = true }] }]
TOML`
/** Adds a byte to /run/connections for each connection to the open registry, or to one on "localhost". */
const RELAY = `import asyncio
file = open('/run/connections', 'wb', 0)
async def copy(reader, writer):
    while data := await reader.read(65536): writer.write(data)
    writer.close()
async def relay(reader, writer):
    file.write(b'.')
    back, forth = await asyncio.open_connection(*'${BEHIND_RELAY}'.split(':'))
    await asyncio.gather(copy(reader, forth), copy(back, writer), return_exceptions=True)
async def main():
    servers = [await asyncio.start_server(relay, '127.0.0.1', port) for port in (443, 5000)]
    await servers[0].serve_forever()
asyncio.run(main())`

const docker = (...words: string[]) => lab.out(NODE, ...DOCKER, ...words)
const create = (name: string, ...words: string[]) =>
  docker('service', 'create', '--detach', '--name', name, '--stop-grace-period', '0s', ...words)
const referenceOf = async (name: string) => (await serviceOf(lab, NODE, name)).spec.image!.reference
const connections = () => readFileSync(lab.path(NODE, '/run/connections')).length
const blobRequests = () =>
  readFileSync(lab.path(NODE, '/run/access.log'), 'utf8').match(/"GET \S+\/blobs\//g)?.length ?? 0
const distribution = async (name: string) =>
  JSON.parse(await lab.out(NODE, 'curl', '-s', '--unix-socket', '/run/tapmesh/docker.sock',
    `http://docker/distribution/${name}/json`))

/** @returns its digest */
const push = (name: string, architecture = process.arch === 'x64' ? 'amd64' : process.arch) =>
  lab.sh(NODE, `${PODMAN} import -q --arch ${architecture} -c 'CMD ["sleep","1000"]' /run/app.tar ${OPEN}/${name} >&2
    ${PODMAN} push -q --digestfile /run/digest ${OPEN}/${name}; cat /run/digest`)
let site: string

lab.test('registries on loopback', async () => {
  await lab.sh(NODE, SET_UP)
  lab.start(NODE, 'sh', '-c', 'exec docker-registry serve /run/open.yml >/run/access.log 2>/dev/null')
  lab.start(NODE, 'sh', '-c', 'exec docker-registry serve /run/private.yml >>/run/access.log 2>/dev/null')
  lab.start(NODE, 'python3', '-c', RELAY)
  await until('they listen', async () => (await lab.sh(NODE, 'ss -Hltn')).match(/:500[013] /g)?.length === 3)
  await makeRootfs(lab, NODE, '/run/app')
  await lab.sh(NODE, 'tar -C /run/app -cf /run/app.tar .')
  site = await push('site:1')
})

lab.test('a service with a local image is created and runs without a connection', async t => {
  await loadImage(lab, NODE, 'localhost/app:1', '/run/app', { Cmd: ['sleep', '1000'] })
  await loadImage(lab, NODE, 'loaded:1', '/run/app', { Cmd: ['sleep', '1001'] })
  await docker('import', '--change', 'CMD ["sleep", "1002"]', '/run/app.tar', 'myapp:1')
  await docker('tag', 'myapp:1', 'team/app')
  await docker('tag', 'myapp:1', 'saved:1')
  await docker('save', '-o', '/run/saved.tar', 'saved:1')
  await docker('rmi', 'saved:1')
  await docker('load', '-i', '/run/saved.tar')
  await lab.daemon(NODE, 'restart')
  const before = connections()
  const images = ['localhost/app:1', 'loaded:1', 'myapp:1', 'team/app', 'saved:1']
  for (const [n, image] of images.entries()) await create(`local${n}`, image)
  await create('unresolved', '--no-resolve-image', 'myapp:1')
  const names = ['unresolved', ...images.map((_, n) => `local${n}`)]
  for (const name of names) await untilConverged(lab, name, 1)
  t.equal(connections(), before)
  await docker('service', 'rm', ...names)
})

lab.test('deploying a local tag again picks up an image that has been pushed since', async t => {
  await lab.sh(NODE, `echo 'services: {web: {image: "myapp:1", stop_grace_period: 0s}}' >/run/stack.yml`)
  const deploy = () => docker('stack', 'deploy', '--detach', '-c', '/run/stack.yml', 'shop')
  const before = connections()
  await deploy()
  t.equal(connections(), before)
  await deploy()
  t.ok(connections() > before, 'the relay counts')
  t.match(await serviceOf(lab, NODE, 'shop_web'), { generation: 1, spec: { image: { reference: /^myapp:1$/ } } })
  for (let round = 0; round < 2; round++) {
    const digest = await push('myapp:1')
    await deploy()
    t.equal(await referenceOf('shop_web'), `docker.io/library/myapp@${digest}`)
    await untilConverged(lab, 'shop_web', 1)
  }
  await docker('stack', 'rm', 'shop')
})

lab.test('a digest follows registries.conf, without a request for a blob', async t => {
  await docker('tag', 'myapp:1', `${OPEN}/built:1`)
  const built = await push('built:1')
  const before = blobRequests()
  t.ok(before > 0, 'the log has those of the last test')
  for (const [image, reference] of [
    ['site:1', `${OPEN}/site@${site}`],
    ['nick:1', `${OPEN}/site@${site}`],
    ['mirrored.test/site:1', `mirrored.test/site@${site}`],
    [`${OPEN}/built:1`, `${OPEN}/built@${built}`],
  ] as const) {
    const { stderr } = await lab.run(NODE, ...DOCKER, 'service', 'create', '-d', '--name=idle', '--replicas=0', image)
    t.same([await referenceOf('idle'), stderr], [reference, ''], image)
    await docker('service', 'rm', 'idle')
  }
  t.equal(blobRequests(), before)
})

lab.test('other clients also get the platforms, of a manifest and of an index', async t => {
  await push('multi:arm', 'arm64')
  await push('multi:riscv', 'riscv64')
  const digest = await lab.sh(NODE, `${PODMAN} manifest create list ${OPEN}/multi:arm ${OPEN}/multi:riscv >&2
    ${PODMAN} manifest push -q --digestfile /run/digest list docker://${OPEN}/multi:1 >&2; cat /run/digest`)
  const index = await distribution('multi:1')
  t.match(index.Descriptor, { digest, mediaType: /index|list/ })
  t.same(index.Platforms.map(({ architecture }: { architecture: string }) => architecture), ['arm64', 'riscv64'])
  t.same((await distribution('multi:arm')).Platforms, [{ architecture: 'arm64', os: 'linux' }])
  t.same(await distribution(`multi:1@${digest}`), index)
  t.match((await distribution('multi:2')).message, /was not found on its registry/)
  t.match((await distribution(`${DOWN}/multi:1`)).message, /^cannot access image .*connection refused$/)
})

lab.test("a private registry is asked with its certificate, and with the client's, the node's or a shared login", async t => {
  const image = `${PRIVATE}/site:1`
  const before = blobRequests()
  const logIn = (...words: string[]) =>
    lab.sh(NODE, `echo secret | ${words.join(' ')} -u joe --password-stdin ${PRIVATE}`)
  const resolves = async (...words: string[]) => {
    await create('idle', '--replicas', '0', ...words)
    t.equal(await referenceOf('idle'), `${PRIVATE}/site@${site}`, words.join(' '))
    await docker('service', 'rm', 'idle')
  }
  t.match((await distribution(image)).message, /pull access denied; run `tapmesh login 127.0.0.1:5001`/)
  await logIn('tapmesh login --local')
  await resolves(image)
  await lab.tapmesh(NODE, 'logout', PRIVATE)
  await logIn('tapmesh login')
  await resolves('--no-resolve-image', 'hidden:1')
  const connectionsBefore = connections()
  await create('public', '--replicas', '0', '--no-resolve-image', 'site:1')
  t.equal(connections(), connectionsBefore, 'that login does not concern another short name')
  await lab.tapmesh(NODE, 'logout', PRIVATE)
  await logIn(...DOCKER, 'login')
  await resolves('--with-registry-auth', image)
  t.equal(blobRequests(), before)
})

lab.test('without skopeo, or with a proxy that only podman knows, a pull finds the digest', async t => {
  for (const [name, change, undo] of [
    ['bare', 'mount --bind /dev/null "$(command -v skopeo | tee /run/skopeo)"', 'umount "$(cat /run/skopeo)"'],
    ['proxied', `printf '[engine]\\nenv = ["https_proxy=http://${DOWN}"]\\n' >/etc/containers/containers.conf`,
      'rm /etc/containers/containers.conf'],
  ] as const) {
    const digest = await push(`${name}:1`)
    await lab.sh(NODE, change)
    await create(name, '--replicas', '0', `${OPEN}/${name}:1`)
    await lab.sh(NODE, undo)
    t.equal(await referenceOf(name), `${OPEN}/${name}@${digest}`)
    t.match(await lab.tapmesh(NODE, 'images'), `${OPEN}/${name} `)
  }
})
