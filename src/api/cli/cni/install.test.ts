// `cni install` and `cni uninstall` on temporary directories.
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { addWorker } from '../../server/daemon.test-kit.ts'
import { cli, emptyLab } from '../cli.test-kit.ts'

async function setUp(t: ExecutionContext) {
  const daemon = await emptyLab(t)
  await daemon.client.initCluster({})
  const [bin, conf] = [join(daemon.folder, 'cni-bin'), join(daemon.folder, 'cni-conf')]
  for (const directory of [bin, conf]) mkdirSync(directory)
  for (const name of ['loopback', 'portmap']) writeFileSync(join(bin, name), '')
  const directories = ['--bin-dir', bin, '--conf-dir', conf]
  return { ...daemon, bin, conf, directories, file: join(conf, '10-tapmesh.conflist'),
    cni: (verb: string, ...words: string[]) => daemon.run('cni', verb, ...directories, ...words),
    pods: async () => (await daemon.client.networks()).find(({ name }) => name === 'pods') }
}

test('install can run twice at once and again later, and uninstall undoes it', async t => {
  const { bin, cni, conf, file, pods } = await setUp(t)
  t.like(await Promise.all([cni('install'), cni('install')]), [{ code: 0, stderr: '' }, { code: 0, stderr: '' }])
  t.like(await pods(), { subnet: '10.244.0.0/16', exposure: { route: false } })
  const config = JSON.parse(readFileSync(file, 'utf8'))
  t.like(config, { cniVersion: '1.0.0', name: 'pods',
    plugins: [{ type: 'tapmesh', network: 'pods', mode: 'routed' }, { type: 'portmap' }] })
  const { ino } = statSync(file)
  t.like(await cni('install'), { code: 0 })
  t.is(statSync(file).ino, ino, 'an unchanged file is not written')

  config.plugins.push({ type: 'bandwidth' })
  writeFileSync(file, `\uFEFF${JSON.stringify(config)}\r\n`)
  t.like(await cni('install'), { code: 0 })
  t.deepEqual(JSON.parse(readFileSync(file, 'utf8')), config)

  for (const _ of ['once', 'again']) t.like(await cni('uninstall'), { code: 0, stderr: '' })
  t.deepEqual([readdirSync(bin).sort(), readdirSync(conf)], [['loopback', 'portmap'], []])
  t.is((await pods())!.exposure, undefined)
})

test('the installed script runs --plugin with the socket, in an empty environment', async t => {
  const { bin, cni, folder, socketPath } = await setUp(t)
  const plugin = join(folder, "it's a plugin")
  writeFileSync(plugin, '#!/bin/sh\nprintenv TAPMESH_SOCKET\n', { mode: 0o755 })
  await cni('install', '--plugin', plugin)
  t.is(spawnSync(join(bin, 'tapmesh'), { env: {}, encoding: 'utf8' }).stdout, `${socketPath}\n`)
})

test('a failed install names the cause and leaves nothing behind', async t => {
  const { bin, cni, conf, file, folder, pods } = await setUp(t)
  const fails = async (message: RegExp, ...words: string[]): Promise<void> => {
    const before = [readdirSync(bin), readdirSync(conf)]
    const { code, stderr } = await cni('install', ...words)
    t.not(code, 0)
    t.regex(stderr, message)
    t.deepEqual([readdirSync(bin), readdirSync(conf)], before)
    t.is(await pods(), undefined)
  }
  await fails(/does not exist; run `mkdir -p .*--conf-dir/, '--conf-dir', join(folder, 'none'))
  await fails(/is not a directory.*--bin-dir/, '--bin-dir', join(bin, 'portmap'))
  await fails(/overlaps/, '--subnet', '127.0.0.0/16')
  await fails(/not an absolute path/, '--plugin', 'tapmesh-plugin')
  mkdirSync(join(bin, 'tapmesh'))
  await fails(/cannot write .*tapmesh: /)
  for (const text of ['', '{', '[]', 'null', '{"plugins":7}', '{"plugins":[null]}', '{"plugins":[{"type":"ptp"}]}']) {
    writeFileSync(file, text)
    await fails(/10-tapmesh\.conflist.*remove the file/)
  }
  writeFileSync(file, '{"name":"pods","plugins":[{"type":"tapmesh"},{"type":"tuning","mac":"02:00:00:00:00:09"}]}')
  await fails(/sets "mac" for the tuning plugin/)
  writeFileSync(file, '{"name":"other","plugins":[{"type":"tapmesh"}]}')
  await fails(/installed for network "other"/)
})

test('an existing network and conflicting files are reported', async t => {
  const { client, cni, conf } = await setUp(t)
  await client.createNetwork({ name: 'pods', subnet: '10.9.0.0/24' })
  t.regex((await cni('install', '--subnet', '10.8.0.0/16')).stderr, /already exists with subnet 10\.9\.0\.0\/24/)
  writeFileSync(join(conf, '05-other.conflist'), '{}')
  const { code, stderr } = await cni('install', '--bin-dir', conf)
  t.is(code, 0)
  t.regex(stderr, /subnet is 10\.9\.0\.0\/24.*\n.*05-other\.conflist.*\n.*"loopback".*\n.*"portmap".*\n$/)
})

test('a worker needs the network to exist', async t => {
  const daemon = await setUp(t)
  const { socketPath } = await addWorker(t, daemon)
  const { code, stderr } = await cli(['--socket', socketPath, 'cni', 'install', ...daemon.directories])
  t.is(code, 1)
  t.regex(stderr, /"pods" does not exist, and this node is a worker; run `tapmesh cni install` on a manager/)
})

test('uninstall disconnects pods only with --force, and keeps what another configuration needs', async t => {
  const { bin, client, cni, conf, folder, pods } = await setUp(t)
  await cni('install')
  await client.runTask({ name: 'web', netns: folder, networks: [{ network: 'pods' }],
    labels: { 'tapmesh.container': 'a1', 'tapmesh.cni': 'pods' } })
  t.regex((await cni('uninstall')).stderr, /pods are still connected \(1, such as web\)/)
  writeFileSync(join(conf, 'own.conf'), '{"name":"own","type":"tapmesh","network":"pods"}')
  t.like(await cni('uninstall', '--force'), { code: 0 })
  t.deepEqual([await client.tasks(), readdirSync(conf)], [[], ['own.conf']])
  t.true(readdirSync(bin).includes('tapmesh'))
  t.not((await pods())!.exposure, undefined)
})
