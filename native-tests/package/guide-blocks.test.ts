// The parts of the guides that have no prompt, taken from the pages: the builds of the package and the image, and the
// settings of systemd, resolvers, ssh and nginx, with the real programs on a booted Debian.
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t from 'tap'
import { lacking } from '../harness/needs.ts'
import { blockOf } from '../harness/pages.ts'
import { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'
import { DebianHost } from './debian-host.ts'
import { inClone } from './in-clone.ts'

const ENTER = join(import.meta.dirname, 'enter-root.sh')
/** From linux/capability.h. */
const CAP_MKNOD = 27n
const TOKEN = 'a-token-of-sufficient-length'

const skip = lacking({ tools: ['debootstrap', 'dpkg-deb', 'podman', 'docker-registry', 'npm', 'pivot_root'] })
const directory = mkdtempSync(join(tmpdir(), 'tapmesh-guides-'))
const packages = join(directory, 'packages')
let host: DebianHost

t.teardown(async () => {
  await host?.end()
  rmSync(directory, { recursive: true, force: true })
})

function write(root: string, path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true })
  writeFileSync(join(root, path), `${text}\n`)
}

async function untilSucceeds(...command: string[]): Promise<string> {
  await until(command.join(' '), async () => (await host.run(...command)).code === 0)
  return host.out(...command)
}

t.test('the package is built', { skip }, async t => {
  mkdirSync(packages)
  host = await DebianHost.make()
  await inClone(blockOf('install', 'Build the package', 'sh'), packages)
  t.match(readdirSync(packages).join(), /^tapmesh_[^_]+_amd64\.deb$/)
})

t.test('the image is built and pushed, and its program runs', { skip }, async t => {
  write(directory, 'registry.yml',
    JSON.stringify({ version: '0.1', http: { addr: '127.0.0.1:0' },
      storage: { filesystem: { rootdirectory: join(directory, 'registry') } } }))
  const registry = new Running(['docker-registry', 'serve', join(directory, 'registry.yml')])
  t.teardown(() => registry.stop())
  const address = await until('the registry listens',
    () => /listening on ([\d.:]+)/.exec(registry.stderr)?.[1] ?? false)
  write(directory, 'registries.conf', `[[registry]]\nlocation = "${address}"\ninsecure = true`)
  write(directory, 'storage.conf',
    `storage = { driver = "overlay", graphroot = "${directory}/store", runroot = "${directory}/run" }`)
  // With this isolation, the build creates no network on the machine.
  const run = (script: string) => inClone(script, packages, ['BUILDAH_ISOLATION=chroot', `TMPDIR=${directory}`,
    `CONTAINERS_STORAGE_CONF=${directory}/storage.conf`, `CONTAINERS_REGISTRIES_CONF=${directory}/registries.conf`])
  // The host's files take the place of the base image. Entering them copies the machine's settings for apt.
  await run(`'${ENTER}' '${host.root}' apt-get clean; tar -C '${host.root}' -c . | podman import - debian:12-slim`)

  await run(blockOf('kubernetes', 'Build the image', 'sh').replaceAll('registry.example.com', address))
  t.same(await (await fetch(`http://${address}/v2/tapmesh/tags/list`)).json(), { name: 'tapmesh', tags: ['VERSION'] })
  t.match(await run(`chroot "$(podman image mount ${address}/tapmesh:VERSION)" tapmesh --version`), /^tapmesh \d/)
  for (const plugin of ['loopback', 'portmap']) {
    // With no other files, as on a host whose C library is too old.
    t.match(await run(`cd "$(podman image mount ${address}/tapmesh:VERSION)/usr/lib/tapmesh-cni"
      CNI_COMMAND=VERSION chroot . /ld-linux-x86-64.so.2 --library-path / /${plugin} </dev/null`), '"1.0.0"', plugin)
  }
})

t.test('the drop-in relaxes the unit', { skip }, async t => {
  cpSync(packages, join(host.root, 'opt'), { recursive: true })
  // Until it boots, the host has the machine's network, where no server may start.
  writeFileSync(join(host.root, 'usr/sbin/policy-rc.d'), '#!/bin/sh\nexit 101\n', { mode: 0o755 })
  await inClone(`'${ENTER}' '${host.root}' sh -ec 'apt-get update; DEBIAN_FRONTEND=noninteractive apt-get install -y \
    --no-install-recommends /opt/*.deb systemd-resolved dnsmasq openssh-server nginx-light
    systemctl disable dnsmasq nginx'`, packages)
  write(host.root, 'etc/hosts', '127.0.0.1 localhost')
  write(host.root, 'etc/tapmesh/tapmesh.yaml', `underlay: {address: ${host.address}}`)
  await host.boot()
  const property = (name: string) => host.out('systemctl', 'show', '--value', '--property', name, 'tapmesh')
  const restarted = async () => {
    await host.sh('systemctl daemon-reload; systemctl restart tapmesh')
    const capabilities = await host.out('sed', '-n', 's/^CapEff:\t/0x/p', `/proc/${await property('MainPID')}/status`)
    return {
      hasMknod: (BigInt(capabilities) >> CAP_MKNOD & 1n) === 1n,
      allowsDevices: (await property('DeviceAllow')).includes('block-* m'),
      architectures: await property('SystemCallArchitectures'),
    }
  }
  t.same(await restarted(), { hasMknod: true, allowsDevices: false, architectures: 'native' })
  write(host.root, 'etc/systemd/system/tapmesh.service.d/override.conf',
    blockOf('install', 'Control the daemon', 'ini'))
  t.same(await restarted(), { hasMknod: true, allowsDevices: true, architectures: '' })
})

t.test('systemd-resolved and dnsmasq resolve the names of an exposed network', { skip }, async t => {
  await host.sh(`tapmesh init; tapmesh network create --subnet 10.23.0.0/24 office; tapmesh network expose office
    tapmesh run -d --name wiki --network office,ip=10.23.0.20 -- sleep infinity; systemctl stop systemd-resolved`)
  for (const [unit, address] of Object.entries({ 'systemd-resolved': '127.0.0.53', 'dnsmasq': '127.0.0.1' })) {
    await host.sh(`rm /etc/resolv.conf; echo nameserver ${address} >/etc/resolv.conf`)
    await host.sh(blockOf('host-access', unit, 'sh'))
    t.match(await untilSucceeds('getent', 'hosts', 'wiki.office'), /^10\.23\.0\.20 /, unit)
    await host.out('systemctl', 'stop', unit)
  }
})

t.test('nginx passes on the web UI and its live updates', { skip }, async t => {
  write(host.root, 'root/ui-token', TOKEN)
  await host.sh(`chmod 600 /root/ui-token
    systemd-run --unit ui tapmesh ui --host mesh.example.org --token-file /root/ui-token`)
  t.teardown(() => host.out('systemctl', 'stop', 'ui', 'nginx'))
  for (const prefix of ['/', '/mesh/']) {
    const location = blockOf('monitor', 'Share the web UI', 'nginx').replace('location /', `location ${prefix}`)
    write(host.root, 'etc/nginx/sites-available/default', `server {\n${location}\n}`)
    await host.out('systemctl', 'restart', 'nginx')
    const curl = ['curl', '-fsSN', '-H', 'Host: mesh.example.org', '-H', 'Origin: https://mesh.example.org']
    t.match(await untilSucceeds(...curl, `http://127.0.0.1${prefix}`), /<title>tapmesh/)
    const events = host.start(...curl, '-H', `tapmesh-token: ${TOKEN}`, `http://127.0.0.1${prefix}events`)
    await until('the first update arrives', () => events.stdout.includes('office'))
    await events.stop()
  }
})

t.test('ssh forwards the web UI', { skip }, async t => {
  await host.sh(`ip netns add desk; ip link add name desk up type veth peer name eth0 netns desk
    ip address add 192.168.57.11/24 dev desk; ip -n desk address add 192.168.57.1/24 dev eth0
    ip -n desk link set dev eth0 up; ip -n desk link set dev lo up; echo 192.168.57.11 node1 >>/etc/hosts
    mkdir -p ~/.ssh; cd ~/.ssh; ssh-keygen -q -t ed25519 -N '' -f id_ed25519; cp id_ed25519.pub authorized_keys
    echo node1 "$(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts; systemctl start ssh`)
  const desk = ['ip', 'netns', 'exec', 'desk']
  const ssh = host.start(...desk, 'sh', '-c', `exec ${blockOf('web-ui', 'Start the UI', 'sh')}`)
  t.teardown(() => ssh.stop())
  t.match(await untilSucceeds(...desk, 'curl', '-fsS', 'http://127.0.0.1:4780/'), /<title>tapmesh/)
})
