// The commands for networks and tasks, and what all commands share.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { cli, clusterLab, lab, MAIN, start } from './cli.test-kit.ts'

test('network create, ls, inspect and rm', async t => {
  const { client, run } = await lab(t)
  const made = await run('network', 'create', '-d', 'overlay', '--subnet', '10.9.0.0/24', '--vni',
    '5000', '--mtu', '1400', '--label', 'a=b', '--label', 'c', 'other')
  const [mynet, other] = await client.networks()
  t.deepEqual(made, { code: 0, stdout: `${other!.id}\n`, stderr: '' })
  t.like(other, { name: 'other', subnet: '10.9.0.0/24', vni: 5000, mtu: 1400, labels: { a: 'b', c: '' },
    attachable: true, internal: false })
  const ids = [mynet!.id.slice(0, 12), other!.id.slice(0, 12)]
  t.is((await run('network', 'ls')).stdout, [
    'NETWORK ID     NAME    DRIVER    SCOPE   SUBNET        VNI',
    `${ids[0]}   mynet   overlay   local   10.0.1.0/24   4097`,
    `${ids[1]}   other   overlay   local   10.9.0.0/24   5000`, '',
  ].join('\n'))
  t.is((await run('network', 'ls', '-q')).stdout, `${ids.join('\n')}\n`)
  await client.addVtep({ address: '192.168.56.12' })
  t.like(JSON.parse((await run('network', 'inspect', 'mynet')).stdout)[0], {
    Name: 'mynet', Driver: 'overlay', EnableIPv6: false, Peers: [{ IP: '192.168.56.12' }],
    IPAM: { Driver: 'default', Config: [{ Subnet: '10.0.1.0/24', Gateway: '10.0.1.1' }] },
    Options: { 'com.docker.network.driver.overlay.vxlanid_list': '4097' }, Vni: 4097, Mtu: 1450,
  })
  const some = await run('network', 'rm', 'none', 'other')
  t.like(some, { code: 1, stdout: 'other\n' })
  t.regex(some.stderr, /^tapmesh: network "none" not found.*\n$/)
})

test('vtep add, ls and rm; fdb ls', async t => {
  const { client, handlers, run, socketPath } = await lab(t)
  await run('vtep', 'add', '192.168.56.12')
  await cli(['vtep', 'add', '--socket', socketPath, '192.168.56.13:8472', '--network', 'mynet'])
  t.is((await run('vtep', 'ls')).stdout, [
    'ADDRESS         PORT   NETWORK   CHECKSUM',
    '192.168.56.12   4789   *         ours',
    '192.168.56.13   8472   mynet     ours', '',
  ].join('\n'))
  t.like(await run('vtep', 'rm', '192.168.56.13', '--network', 'mynet'), { code: 0 })
  t.deepEqual((await client.vteps()).map(({ address }) => address), ['192.168.56.12'])
  handlers.learned = () => [{ network: 'mynet', mac: '02:42:0a:00:01:09', via: '192.168.56.12', ageMs: 4200 }]
  t.is((await run('fdb', 'ls')).stdout, [
    'NETWORK   MAC                 VIA             AGE',
    'mynet     02:42:0a:00:01:09   192.168.56.12   4 s', '',
  ].join('\n'))
})

test('lb ls and service inspect show --lb-nearest', async t => {
  const { client, run } = await clusterLab(t)
  const created = await run('service', 'create', '-d', '--name', 'web', '--network', 'mynet', '--lb-nearest',
    'node.labels.zone', '--', 'app')
  t.regex(created.stderr, /no node has the label zone/)
  await until(async () => (await client.balanced())[0]?.backends.length === 1, 'the backend')
  t.regex((await run('lb', 'ls')).stdout, /^FWM {2}256 rr nearest\n {2}-> \S+ +Masq +1 +0 +0 +this node$/m)
  t.like(JSON.parse((await run('lb', 'ls', '--json')).stdout)[0],
    { nearest: 'node.labels.zone', backends: [{ locality: 'node', weight: 1 }] })
  t.regex((await run('service', 'inspect', '--pretty', 'web')).stdout, /^ Nearest:\tnode\.labels\.zone$/m)
  t.regex((await run('service', 'update', '-d', '--lb-nearest', 'zone', 'web')).stderr,
    /nearest: must be "node", "node.labels.KEY" or "none"/)
})

test('lb ls, rules and flows', async t => {
  const { client, handlers, lastInput, run } = await clusterLab(t)
  await client.createService({ name: 'web', command: ['app'], replicas: 2, networks: [{ network: 'mynet' }] })
  await until(async () => (await client.balanced())[0]?.backends.length === 2, 'both backends')
  const [{ backends, vip }] = await client.balanced()
  t.is((await run('lb', 'ls')).stdout, [
    'Prot LocalAddress:Port Scheduler Flags',
    '  -> RemoteAddress:Port           Forward Weight ActiveConn InActConn',
    'FWM  256 rr',
    ...backends.map(({ address }) => `  -> ${address}:0                   Masq    1      0          0`), '',
  ].join('\n'))
  t.is(JSON.parse((await run('lb', 'ls', '--json')).stdout)[0].service, 'web')
  t.is((await run('lb', 'ls', '--format', '{{.Service}} {{.Backends}}', '-f', 'service=web')).stdout,
    `web ${backends.map(({ address }) => address)}\n`)
  t.is((await run('lb', 'rules')).stdout, [
    'KIND   NETWORK   ADDRESS    PROTOCOLS   PORTS   MARK    SERVICE',
    `vip    mynet     ${vip}   tcp,udp     all     0x100   web`, '',
  ].join('\n'))
  t.is((await run('lb', 'rules', '--format', '{{.Mark}}')).stdout, '0x100\n')
  const unknown = await run('lb', 'flows', '--service', 'other')
  t.is(unknown.code, 1)
  t.regex(unknown.stderr, /service "other"/)
  handlers.flows = () => ({ used: 1, capacity: 1024, flows: [{ protocol: 'tcp', service: 'web', network: 'mynet',
    mark: 256, client: '10.0.1.9:5000', vip: '10.0.1.2:80', backend: '10.0.1.4:80', state: 'established',
    idleMs: 3000 }] })
  t.is((await run('lb', 'flows', '--service', 'web', '--limit', '5')).stdout, [
    'PROTOCOL   SERVICE   CLIENT          VIP           BACKEND       STATE         IDLE',
    'tcp        web       10.0.1.9:5000   10.0.1.2:80   10.0.1.4:80   established   3 s', '',
  ].join('\n'))
  t.deepEqual(lastInput('flows'), { service: 'web', limit: 5 })
  t.is((await run('lb', 'flows', '--filter', 'state=closing')).stdout.split('\n').length, 2)
  t.is((await run('lb', 'flows', '--limit', '0')).code, 2)
})

test('status leaves out what is zero, and --json leaves out nothing', async t => {
  const { address, client, handlers, run } = await lab(t)
  const status = await client.status()
  handlers.status = () => ({ ...status, drops: { ...status.drops, unknown_vtep: 7 } })
  const { stdout } = await run('status')
  t.regex(stdout, /^Node       node1 \(tapmesh \d+\.\d+\.\d+(?:-dev)?, pid \d+, up .+\)\n/)
  t.true(stdout.includes(`\nUnderlay   eth1 ${address}, UDP port 4789, MTU 1500, checksum on\n`), stdout)
  t.regex(stdout, /\nENDPOINT   NETWORK .*\nweb        mynet     eth0        10\.0\.1\.2\/24/)
  t.regex(stdout, /\nDROPPED +COUNT +REASON\nunknown_vtep   7 .*\n$/)
  t.notRegex(stdout, /bad_vni|tap_out/)
  t.is(JSON.parse((await run('status', '--json')).stdout).drops.bad_vni, 0)
})

test('run -d, ps, stop, inspect and rm', async t => {
  const { client, lastInput, run } = await lab(t)
  const made = await run('run', '-d', '--name', 'job', '--network', 'mynet,ip=10.0.1.8',
    '-e', 'A=b', '--workdir', '/tmp', '--', 'app', '-c', '3', '10.0.1.2')
  const job = await client.task('job')
  t.deepEqual(made, { code: 0, stdout: `${job.id}\n`, stderr: '' })
  t.like(job, { command: ['app', '-c', '3', '10.0.1.2'], endpoints: [{ network: 'mynet', address: '10.0.1.8' }],
    stopGraceMs: 10_000, runtime: 'process', tty: false, stdin: 'none', promiscuous: false, remove: false })
  t.like(lastInput('runTask'), { env: ['A=b'], workdir: '/tmp', awaitsClient: false })
  t.regex((await run('run', '--network', 'mynet')).stdout, /^[0-9a-f]{64}\n$/)
  t.is((await run('stop', '-t', '3', 'job')).stdout, 'job\n')
  t.deepEqual(lastInput('stopTask'), { graceMs: 3000 })
  const [heading, ...rows] = (await run('ps')).stdout.trimEnd().split('\n')
  t.regex(heading ?? '', /^ID +NAME +COMMAND +STATUS +NETNS +ADDRESSES$/)
  t.regex(rows.join('\n'), /^[0-9a-f]{12}   web +"sleep 600" +Up .* +tm-web +10\.0\.1\.2\/24$/m)
  t.is(rows.length, 2)
  t.regex((await run('ps', '-a')).stdout, /job +"app -c 3 10\.0\.1\.2" +Exited \(143\) .* ago/)
  t.is((await run('ps', '-aq')).stdout.split('\n').length, 4)
  t.like(JSON.parse((await run('inspect', 'web', 'mynet')).stdout), [
    { name: 'web', state: 'running' }, { Name: 'mynet' },
  ])
  t.like(await run('inspect', 'none'), {
    code: 1, stdout: '[]\n', stderr: 'tapmesh: no such object: none\n',
  })
  t.deepEqual(await run('rm', 'job', 'web'), { code: 1, stdout: 'job\n',
    stderr: 'tapmesh: task "web" is running; stop it before removing, or run `tapmesh rm -f`\n' })
  t.regex((await run('run', '-d', '--network', 'mynet', '--name', 'web', 'app')).stderr,
    /name "web" is already in use; .*`tapmesh rm -f web`\n$/)
  t.regex((await run('run', '-d', '--network', 'mynet', '--', 'app -v')).stderr,
    /cannot run "app -v": .* use a shell: sh -c 'app -v'/)
})

test('run in the foreground: output, signals, exit code, --rm', async t => {
  const { client, processOf, socketPath } = await lab(t)
  const words = ['run', '--rm', '--name', 'job', '--network', 'mynet', 'app', '--port', '80']
  const { child, seen, ended } = start(t, ['--socket', socketPath, ...words])
  const job = await processOf('job')
  job.write('hello\n')
  await until(() => seen.stdout === 'hello\n', 'the output')
  child.kill('SIGINT')
  await until(() => job.signals.includes('SIGINT'), 'the signal')
  job.write('bye\n')
  job.exit(7)
  t.deepEqual(await ended, { code: 7, stdout: 'hello\nbye\n', stderr: '' })
  t.is((await client.tasks()).length, 1)
})

test('a second Ctrl-C leaves the task alone', async t => {
  const { client, processOf, requests, socketPath } = await lab(t)
  const { child, ended } = start(t, ['--socket', socketPath, 'run', '--name', 'job', '--network', 'mynet', 'app'])
  const { signals } = await processOf('job')
  await until(() => requests('waitTask').length > 0, 'the wait')
  child.kill('SIGINT')
  await until(() => signals.includes('SIGINT'), 'the signal')
  child.kill('SIGINT')
  t.like(await ended, {
    code: 130, stderr: 'tapmesh: job is still running; to stop and remove it, run `tapmesh rm -f job`\n',
  })
  t.like(await client.task('job'), { state: 'running' })
})

test('logs, kill and wait', async t => {
  const { processOf, requests, run } = await lab(t)
  const web = await processOf('web')
  web.write('one\ntwo\n')
  t.is((await run('logs', '--tail', '1', 'web')).stdout, 'two\n')
  t.is((await run('kill', '-s', 'hup', 'web')).stdout, 'web\n')
  t.deepEqual(web.signals, ['SIGHUP'])
  const waiting = run('wait', 'web')
  await until(() => requests('waitTask').length > 0, 'the wait')
  t.is((await run('kill', 'web')).stdout, 'web\n')
  t.is((await waiting).stdout, '137\n')
})

test('an output that cannot be written is a failure that is told', async t => {
  const { socketPath } = await lab(t)
  const child = spawn('sh', ['-c', 'exec "$@" >/dev/full', 'sh', process.execPath, MAIN,
    '--socket', socketPath, 'ps', '--json'])
  const stderr = text(child.stderr)
  const [code] = await once(child, 'exit')
  t.is(code, 1)
  t.regex(await stderr, /^tapmesh: cannot write the output: ENOSPC: no space left on device/)
})

test('what others have named does not reach the terminal as control characters', async t => {
  const { handlers, run } = await clusterLab(t)
  const { createService } = handlers
  handlers.createService = async (...args) => ({ ...await createService(...args),
    pending: ['port 8080/tcp is in use on node2 by \u001b]0;x\u0007\u009b2Jsh\r'] })
  const { stderr } = await run('service', 'create', '-d', '--name', 'util', 'app')
  t.is(stderr, 'tapmesh: port 8080/tcp is in use on node2 by  ]0;x  2Jsh \n')
  await run('run', '-d', '--network', 'mynet', '-l', 'a=\u001b[2J\u009b', '--name', 'loud', 'app')
  t.is((await run('inspect', '-f', '{{.labels.a}}', 'loud')).stdout, ' [2J \n')
  const json = (await run('inspect', 'loud')).stdout
  t.notRegex(json, /(?!\n)\p{Cc}/u)
  t.is(JSON.parse(json)[0].labels.a, '\u001b[2J\u009b', 'and JSON loses nothing')
})

test('one view as JSON in a line, and by a template', async t => {
  const { run } = await lab(t)
  const { stdout } = await run('status', '--format', 'json')
  t.is(stdout.trim().split('\n').length, 1)
  const { node } = JSON.parse(stdout)
  t.is((await run('status', '-f', '{{.node}}')).stdout, `${node}\n`)
  t.like(await run('status', '--format', '{{.node'), { code: 2, stdout: '' })
})

test('a reader that has enough is no failure', async t => {
  const { processOf, socketPath } = await lab(t)
  const web = await processOf('web')
  web.write('x'.repeat(1 << 20))
  const { child, ended } = start(t, ['--socket', socketPath, 'logs', 'web'])
  child.stdout.once('data', () => child.stdout.destroy())
  t.like(await ended, { code: 0, stderr: '' })
})

test('whoami: a port in use is named', async t => {
  const taken = createServer()
  await new Promise<void>(resolve => taken.listen(0, resolve))
  t.teardown(() => taken.close())
  const { port } = taken.address() as AddressInfo
  t.like(await cli(['whoami', '--port', String(port)]), {
    code: 1, stderr: `tapmesh: port ${port} is in use; choose another with --port\n`,
  })
})

test('whoami ends at once on SIGTERM, with exit 0', async t => {
  const { child, seen, ended } = start(t, ['whoami', '--port', '0'])
  await until(() => seen.stderr.includes('listening on port'), 'the server')
  child.kill('SIGTERM')
  t.is((await ended).code, 0)
})
