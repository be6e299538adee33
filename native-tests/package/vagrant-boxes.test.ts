// Where `vagrant up` gets its box. Vagrant and its download are real, and the hypervisors are not.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { appendFileSync, chmodSync, cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { exec } from '../../src/base/exec.ts'
import { ROOT } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

const UBUNTU = '/jammy/current/jammy-server-cloudimg-amd64-vagrant.box'
const UBUNTU_RELEASE = '/releases/22.04/release/ubuntu-22.04-server-cloudimg-amd64-vagrant.box'

const skip = lacking({ tools: ['vagrant', 'curl'] }) || (process.arch !== 'x64' && 'the default boxes are for x86-64')

async function newHost(t: Test, boxProvider = 'parallels') {
  const home = mkdtempSync(join(tmpdir(), 'tapmesh-boxes-'))
  t.teardown(() => rmSync(home, { recursive: true }))
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(home, path)), { recursive: true })
    writeFileSync(join(home, path), text)
  }
  cpSync(join(import.meta.dirname, 'fake-providers.rb'), join(home, 'Vagrantfile'))
  write('metadata.json', JSON.stringify({ provider: boxProvider }))
  const box = execFileSync('tar', ['-C', home, '-c', 'metadata.json'])
  const requested = new Set<string>()
  const gone = new Set<string>()
  const server = createServer((request, response) => {
    requested.add(request.url!)
    if (gone.has(request.url!)) response.statusCode = 404
    response.end(box)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const up = (provider: string, ...settings: string[]) =>
    exec(['env', '-C', ROOT, `VAGRANT_HOME=${home}`, `VAGRANT_DOTFILE_PATH=${home}/state`, 'no_proxy=*',
      `UBUNTU_SERVER=${origin}`,
      `VAGRANT_SERVER_URL=${origin}/registry`, 'VAGRANT_CHECKPOINT_DISABLE=1', ...settings, 'vagrant', 'up', 'node1',
      ...provider ? [`--provider=${provider}`] : []], 2 * DEADLINE_MS)
  const install = (name: string, provider: string) =>
    write(`boxes/${name.replace('/', '-VAGRANTSLASH-')}/0/${provider}/metadata.json`, JSON.stringify({ provider }))
  return { gone, home, install, origin, requested, sha256: createHash('sha256').update(box).digest('hex'), up, write }
}

t.test("an installed box comes first, then Ubuntu's server, and never a registry", { skip }, async t => {
  const { install, requested, up } = await newHost(t)
  t.match(await up('virtualbox'), { code: 0, stdout: /would download https:\/\/cloud-images\.ubuntu\.com\/.*\.box\n/ })
  install('bento/debian-12', 'virtualbox')
  t.match(await up('virtualbox'), { code: 0, stdout: 'installed bento/debian-12\n' })
  t.match(await up('libvirt'), { code: 1, stderr: /vagrant up --provider=docker\n.*sudo vagrant\/vmlab box\n/s })
  install('tapmesh/debian12', 'libvirt')
  t.match(await up('libvirt'), { code: 0, stdout: 'installed tapmesh/debian12\n' })
  install('my/own', 'libvirt')
  t.match(await up('libvirt', 'TAPMESH_BOX=my/own'), { code: 0, stdout: 'installed my/own\n' })
  t.same([...requested], [UBUNTU])
})

t.test("Ubuntu's box has a second address", { skip }, async t => {
  const { gone, home, up } = await newHost(t, 'virtualbox')
  const download = () => up('virtualbox', 'DOWNLOAD_UBUNTU=1')
  gone.add(UBUNTU).add(UBUNTU_RELEASE)
  t.match(await download(), { code: 1, stderr: '404' })
  gone.delete(UBUNTU_RELEASE)
  t.match(await download(), { code: 0, stdout: /current.* is not available.*installed tapmesh\/download-/s })
  t.notMatch((await download()).stdout, 'not installed', 'the box is downloaded once')
  rmSync(join(home, 'boxes'), { recursive: true })
  gone.clear()
  gone.add(UBUNTU_RELEASE)
  t.match(await download(), { code: 0, stdout: 'installed tapmesh/download-' }, 'the first address is enough')
})

t.test('a machine has 1024 MB on arm64, and 768 MB elsewhere', { skip }, async t => {
  const { home, install, up } = await newHost(t)
  install('bento/debian-12', 'virtualbox')
  t.match(await up('virtualbox'), { code: 0, stdout: 'memory 768\n' })
  appendFileSync(join(home, 'Vagrantfile'), 'RbConfig::CONFIG["host_cpu"] = "arm64"\n')
  t.match(await up('virtualbox'), { code: 0, stdout: 'memory 1024\n' })
  t.match(await up('virtualbox', 'TAPMESH_MEMORY=900'), { code: 0, stdout: 'memory 900\n' })
})

t.test('a provider that is installed but unusable is reported with its own error', { skip }, async t => {
  const { home, up, write } = await newHost(t)
  // Vagrant's own providers, which find scripts in place of their programs.
  write('Vagrantfile', '')
  const install = (program: string, script: string) => {
    write(`bin/${program}`, `#!/bin/sh\n${script}\n`)
    chmodSync(join(home, 'bin', program), 0o755)
  }
  const upByDefault = () => up('', `PATH=${home}/bin:${process.env.PATH}`, 'VAGRANT_NO_PLUGINS=1')
  install('docker', 'echo "Cannot connect to the Docker daemon" >&2; exit 1')
  install('VBoxManage', 'echo "WARNING: The vboxdrv kernel module is not loaded."; echo 7.0.26r168464')
  t.match(await upByDefault(), {
    code: 1,
    stderr: /virtualbox is installed.*kernel module.*docker is installed.*Cannot connect.*no usable provider/s,
  })
  install('docker', 'test "$1" != build')
  install('VBoxManage', 'echo 99.0.0r1')
  t.match((await upByDefault()).stdout,
    /virtualbox is installed.*version of VirtualBox.*uses the provider docker instead.*Building the image/s)
  rmSync(join(home, 'bin/VBoxManage'))
  const { stdout } = await upByDefault()
  t.match(stdout, 'Building the image')
  t.notMatch(stdout, /virtualbox|instead/i, 'a provider that is not installed is not mentioned')
})

t.test('a box from a URL must have the given checksum, also after an earlier download', { skip }, async t => {
  const { install, origin, requested, sha256, up } = await newHost(t)
  const download = (sum: string) => up('parallels', `TAPMESH_BOX_URL=${origin}/a.box`, `TAPMESH_BOX_SHA256=${sum}`)
  t.match(await download(sha256), { code: 0, stdout: 'installed tapmesh/download-' })
  install('tapmesh/debian12', 'parallels')
  t.match(await download('0'.repeat(64)), { code: 1, stderr: new RegExp(`checksum.*Received: ${sha256}`, 's') })
  t.same([...requested], ['/a.box'])
  requested.clear()
  t.match(await download(sha256.toUpperCase()), { code: 0, stdout: 'installed tapmesh/download-' })
  t.same([...requested], [], 'the box is downloaded once')
})

t.test('settings that cannot work are refused', { skip }, async t => {
  const { sha256, up, write } = await newHost(t)
  const cases = [
    ['64 hexadecimal digits', 'TAPMESH_BOX_SHA256=abc'],
    ['set TAPMESH_BOX_URL', `TAPMESH_BOX_SHA256=${sha256}`],
    ['neither a URL nor a file', 'TAPMESH_BOX_URL=bento/debian-12'],
    ['TAPMESH_BOX_SHA256 has no effect', 'TAPMESH_BOX=a', `TAPMESH_BOX_SHA256=${sha256}`],
  ]
  for (const [stderr, ...settings] of cases) t.match(await up('parallels', ...settings), { code: 1, stderr }, stderr)
  write('state/machines/node2/parallels/id', '2')
  t.match(await up('virtualbox'), { code: 1, stderr: /node2 uses parallels.*vagrant up --provider=parallels/ })
})

t.test('without --provider, a new machine gets the provider of the others', { skip }, async t => {
  const { install, up, write } = await newHost(t)
  install('bento/debian-13', 'parallels')
  write('state/machines/node2/parallels/id', '2')
  t.match(await up(''), { code: 0, stdout: 'installed bento/debian-13\n' })
})

t.test('WSL uses Docker, and only a container that never started is replaced', { skip }, async t => {
  const { home, up, write } = await newHost(t)
  write('Vagrantfile', 'Vagrant::Util::Platform.define_singleton_method(:wsl?) { true }')
  write('bin/docker', `#!/bin/sh
    case $* in
      ps*status=created*) grep -x created ${home}/container || true ;;
      ps*) cat ${home}/container ;;
      rm*) : >${home}/container ;;
      build*) exit 1 ;;
    esac`)
  chmodSync(join(home, 'bin/docker'), 0o755)
  const path = `PATH=${home}/bin:${process.env.PATH}`
  write('container', 'exited')
  t.match(await up('', path), { code: 1, stderr: 'docker rm --force --volumes tapmesh-node1' })
  write('container', 'created')
  t.match(await up('', path), { stdout: 'Building the image' })
})
