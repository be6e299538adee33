// The lab itself: hosts that reach each other, that have what a host has, and that leave nothing.
import { spawn } from 'node:child_process'
import { closeSync, existsSync, openSync, readFileSync, readdirSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { exec as execWithin } from '../../src/base/exec.ts'
import { lacking } from '../harness/needs.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { onScratchMachine } from './scratch-machine.ts'

const LAB = join(import.meta.dirname, '..', '..', 'scripts', 'lab')
const NAME = `a${process.pid.toString(36)}`
const OTHER = `b${process.pid.toString(36)}`
const STATE_ROOT = '/run/tapmesh-lab'

const exec = (command: readonly string[]) => execWithin(command, 4 * DEADLINE_MS)
const lab = (...words: string[]) => exec([LAB, ...words, '--name', NAME])
const run = (host: string, ...command: string[]) =>
  exec([LAB, 'exec', '--name', NAME, host, '--', ...command])
const ping = (host: string, target: string, ...options: string[]) =>
  run(host, 'ping', '-n', '-c1', '-W60', ...options, target)

function initPid(name: string, host: string): number {
  return Number(readFileSync(join(STATE_ROOT, name, host, 'init'), 'utf8').split(' ')[0])
}

const namespace = (pid: number | 'self', kind: string) => readlinkSync(`/proc/${pid}/ns/${kind}`)

/** The lab's network namespaces, held until the test ends: once freed, their numbers are reused by other labs. */
function holdNetNamespaces(test: Test): string[] {
  const pids = ['', ...HOSTS].map(host => initPid(NAME, host))
  const fds = pids.map(pid => openSync(`/proc/${pid}/ns/net`, 'r'))
  test.teardown(() => { for (const fd of fds) closeSync(fd) })
  return pids.map(pid => namespace(pid, 'net'))
}

/** Pids of all processes of the machine that live in one of these network namespaces. */
function dwellers(netNamespaces: readonly string[]): string[] {
  return readdirSync('/proc').filter(pid => /^\d+$/.test(pid)).filter(pid => {
    try {
      return netNamespaces.includes(readlinkSync(`/proc/${pid}/ns/net`))
    } catch {
      return false // ended meanwhile, or a zombie, which has no namespace
    }
  })
}

const soon = (holds: () => boolean | Promise<boolean>) => until(String(holds), holds)

const HOSTS = ['node1', 'node2', 'node3', 'client', 'inet']

t.teardown(async () => {
  await lab('down')
  await exec([LAB, 'down', '--name', OTHER])
})

t.test('up makes three nodes, client and inet', async t => {
  const { code, stdout, stderr } = await lab('up', '--no-daemon')
  t.equal(code, 0, stderr)
  for (const host of HOSTS) t.match(stdout, host)
  const again = await lab('up', '--no-daemon')
  t.equal(again.code, 0)
  t.match(again.stdout, 'already')
})

t.test('hosts inherit neither the umask nor the proxy of the caller', async t => {
  const { stdout } = await exec(['sh', '-ec', `umask 077; export http_proxy=http://127.0.0.1:9
    "$0" up --name "$1" --nodes 1 --no-daemon >/dev/null
    "$0" exec --name "$1" node1 -- sh -c 'stat -c %a /etc /etc/resolv.conf; printenv http_proxy || echo none'
    "$0" down --name "$1" >/dev/null`, LAB, OTHER])
  t.equal(stdout, '755\n644\nnone\n')
})

t.test('with --ipv6, hosts also reach each other and inet over IPv6', async t => {
  const other = (...words) => exec([LAB, '--name', OTHER, ...words])
  t.teardown(() => other('down'))
  t.match(await other('up', '--nodes', '2', '--no-daemon', '--ipv6'), { code: 0 })
  for (const [host, family, name, address] of [
    ['node1', '-6', 'node2', 'fd00:56::12'], ['client', '-6', 'node1', 'fd00:56::11'],
    ['node2', '-6', 'inet', '2001:db8:100::8'], ['node1', '-4', 'node2', '192.168.56.12'],
  ]) {
    t.match(await other('exec', host, '--', 'ping', family, '-n', '-c1', '-W60', name),
      { code: 0, stdout: `bytes from ${address}:` })
  }
  t.match((await other('status')).stdout, /^node2 .*\n +fd00:2::15\/64 +fd00:56::12\/64$/m)
  t.match(await lab('up', '--no-daemon', '--ipv6'), { code: 1, stderr: 'is up without --ipv6' })
})

t.test('with --ipv6-only, the listed nodes have no IPv4 address', async t => {
  const other = (...words) => exec([LAB, '--name', OTHER, ...words])
  t.teardown(() => other('down'))
  t.match(await other('up', '--nodes', '2', '--no-daemon', '--ipv6-only=2'), { code: 0 })
  const inNode2 = async (...words) => (await other('exec', 'node2', '--', ...words)).stdout
  t.equal(await inNode2('ip', '-4', '-oneline', 'address', 'show', 'scope', 'global'), '')
  t.match(await inNode2('ping', '-n', '-c1', '-W60', 'node1'), 'bytes from fd00:56::11:')
  t.match(await inNode2('cat', '/etc/tapmesh/tapmesh.yaml'), 'address: fd00:56::12\n')
  t.match((await other('status')).stdout, /^node1 +10\.0\.2\.15.*\n.*\nnode2 +fd00:2::15\/64 +fd00:56::12\/64 /m)
  t.match(await other('up', '--no-daemon', '--ipv6-only'), { code: 1, stderr: 'with other IPv6-only nodes' })
})

t.test('status shows every host with its addresses', async t => {
  const { code, stdout } = await lab('status')
  t.equal(code, 0)
  t.match(stdout, /^node3 +10\.0\.2\.15\/24 +192\.168\.56\.13\/24 +\d+ +down$/m)
  t.match(stdout, /^client +- +192\.168\.56\.1\/24 +\d+ +-$/m)
  t.match(stdout, /^inet +198\.51\.100\.8\/24 +- +\d+ +-$/m)
})

t.test('hosts reach each other by name', async t => {
  const rows = [
    ['node1', 'node2'], ['node2', 'node3'], ['node3', 'node1'], ['node1', 'client'],
    ['client', 'node3'], ['node1', 'inet'], ['node2', 'inet'], ['node3', 'inet'],
  ] as const
  for (const [from, to] of rows) {
    const { code, stdout, stderr } = await ping(from, to)
    t.equal(code, 0, `${from} to ${to}: ${stdout}${stderr}`)
  }
})

t.test('a node is a host: names, routes, MTU, IPv6', async t => {
  t.equal((await run('node2', 'hostname')).stdout.trim(), 'node2')
  t.match((await run('node2', 'ip', 'route', 'show', 'default')).stdout, 'via 10.0.2.2 dev eth0')
  t.match((await run('node2', 'ip', '-4', 'addr', 'show', 'dev', 'eth0')).stdout, '10.0.2.15/24')
  t.equal((await run('node2', 'cat', '/proc/sys/net/ipv4/ip_forward')).stdout, '0\n')
  t.match((await run('node2', 'ip', '-6', 'addr', 'show', 'dev', 'eth1')).stdout, 'fe80::')
  t.equal((await run('node2', 'ls', '/sys/class/net')).stdout.replace('tm-gso\n', ''), 'eth0\neth1\nlo\n')
  t.equal((await ping('node1', 'node2', '-Mdo', '-s1472')).code, 0, '1500 bytes pass')
  t.equal((await ping('node1', 'node2', '-Mdo', '-s1473', '-W1')).code, 1, '1501 bytes do not')
  t.equal((await run('node2', 'test', '-c', '/dev/net/tun')).code, 0)
  t.match((await run('node2', 'sh', '-c', 'command -v tapmesh')).stdout, 'bin/tapmesh')
  t.match((await run('node2', 'cat', '/etc/tapmesh/tapmesh.yaml')).stdout,
    'node:\n  name: node2\nunderlay:\n  address: 192.168.56.12\n')
})

t.test('each host has namespaces of its own', async t => {
  for (const kind of ['net', 'mnt', 'uts', 'pid']) {
    const own = HOSTS.map(host => namespace(initPid(NAME, host), kind))
    t.equal(new Set([...own, namespace('self', kind)]).size, HOSTS.length + 1, kind)
  }
})

t.test('what a node writes is its own', async t => {
  for (const folder of ['/run', '/etc/netns', '/etc/tapmesh', '/var/lib/tapmesh']) {
    const file = `${folder}/of-${NAME}`
    t.equal((await run('node1', 'sh', '-c', `echo 1 >${file}`)).code, 0, folder)
    t.equal((await run('node1', 'cat', file)).stdout, '1\n')
    t.equal((await run('node2', 'test', '-e', file)).code, 1, `${folder} is not node2's`)
    t.notOk(existsSync(file), `${folder} is not the machine's`)
  }
  t.equal((await run('node1', 'ip', 'netns', 'add', `of-${NAME}`)).code, 0)
  t.match((await run('node1', 'ip', 'netns')).stdout, `of-${NAME}`)
  t.equal((await run('node2', 'ip', 'netns')).stdout, '')
  t.notOk(existsSync(`/run/netns/of-${NAME}`))
})

t.test('the first process of a node takes in orphans', async t => {
  const orphan = await run('node1', 'sh', '-c', 'sleep 0.1 >/dev/null 2>&1 & echo $!')
  const pid = orphan.stdout.trim()
  t.match(pid, /^\d+$/)
  t.ok(await soon(async () => (await run('node1', 'test', '-e', `/proc/${pid}`)).code === 1),
    'no zombie stays')
})

t.test('exec hands over input, folder and exit code', async t => {
  t.equal((await exec(['sh', '-c', `echo hello | ${LAB} exec --name ${NAME} node1 -- cat`])).stdout,
    'hello\n')
  t.equal((await run('node1', 'sh', '-c', 'exit 41')).code, 41)
  t.equal((await run('node1', 'pwd')).stdout.trim(), process.cwd())
  const absent = await run('node1', 'no-such-command')
  t.equal(absent.code, 127)
  t.match(absent.stderr, 'no-such-command: command not found')
})

t.test('a command ends when its exec is killed', async t => {
  const isRunning = async () => /^[^Z]\S* +sleep 4321$/m.test((await run('node3', 'ps', '-eo', 'stat,args')).stdout)
  const child = spawn(LAB, ['exec', '--name', NAME, 'node3', '--', 'sleep', '4321'], { stdio: 'ignore' })
  await soon(isRunning)
  child.kill()
  t.ok(await soon(async () => !await isRunning()))
})

t.test('two labs run side by side', async t => {
  t.equal((await exec([LAB, 'up', '--no-daemon', '--nodes', '1', '--name', OTHER])).code, 0)
  const there = (...command: string[]) =>
    exec([LAB, 'exec', '--name', OTHER, 'node1', '--', ...command])
  t.equal((await there('ping', '-c1', '-W60', 'client')).code, 0)
  t.not((await there('ping', '-c1', '-W1', '192.168.56.12')).code, 0, 'node2 is not in this lab')
  t.equal((await ping('node1', 'node2')).code, 0)
  t.equal((await exec([LAB, 'down', '--name', OTHER])).code, 0)
  t.equal((await ping('node1', 'inet')).code, 0, 'the first lab is as before')
})

t.test('up heals a lab of which one host died', async t => {
  process.kill(initPid(NAME, 'node2'), 'SIGKILL')
  t.ok(await soon(async () => (await lab('status')).code === 1))
  t.match((await lab('status')).stdout, /^node2 .* dead +down$/m)
  t.match((await run('node2', 'true')).stderr, 'node2 is dead')
  t.equal((await lab('up', '--no-daemon')).code, 0)
  t.equal((await ping('node1', 'node2')).code, 0)
})

t.test('up heals what is left after everything was killed', async t => {
  const own = holdNetNamespaces(t)
  for (const pid of dwellers(own)) {
    try {
      process.kill(Number(pid), 'SIGKILL')
    } catch (error) {
      // The kernel ends the others together with the first process of their namespace.
      t.equal((error as NodeJS.ErrnoException).code, 'ESRCH')
    }
  }
  t.ok(await soon(() => dwellers(own).length === 0))
  // A process leaves its namespaces before it has exited.
  t.ok(await soon(async () => (await lab('status')).code === 1))
  t.equal((await lab('up', '--no-daemon')).code, 0)
  for (const host of ['node2', 'client', 'inet']) t.equal((await ping('node1', host)).code, 0, host)
})

t.test('an interactive shell has completion', { skip: lacking({ tools: ['script'] }) }, async t => {
  const { stdout } = await exec(['sh', '-c',
    `echo 'complete -p tapmesh; exit' | script -qec '${LAB} sh --name ${NAME} node1' /dev/null`])
  t.match(stdout, 'complete -o default -F _tapmesh tapmesh')
})

t.test('up starts daemons that know each other, and they can be stopped and killed', async t => {
  const { code, stderr } = await lab('up')
  t.equal(code, 0, stderr)
  t.match((await lab('status')).stdout, /^node3 .* up, pid \d+ inside$/m)
  t.ok(await soon(async () =>
    (await run('node1', 'tapmesh', 'node', 'ls')).stdout.match(/node[123] +Ready/g)?.length === 3))
  t.equal((await run('node1', 'tapmesh', 'vtep', 'ls')).stdout.split('\n').length, 2, 'no VTEP')
  t.match(await lab('up', '--peers', 'none'), { code: 1, stderr: 'is up with --peers cluster; remove it first' })
  t.equal((await lab('up', '--peers', 'cluster')).code, 0)
  for (const way of ['kill', 'stop']) {
    t.match(await lab('daemon', 'node2', way), { code: 0, stdout: 'down' })
    t.match((await lab('status')).stdout, /^node2 .* down$/m)
    t.not((await run('node2', 'tapmesh', 'status')).code, 0)
    t.match(await lab('daemon', 'node2', 'start'), { code: 0, stdout: 'up' })
    t.equal((await run('node2', 'tapmesh', 'status')).code, 0)
  }
  t.match(await lab('daemon', 'node2', 'start'), { code: 1, stderr: 'is already running' })
  t.match((await lab('logs', 'node2')).stdout, 'daemon stopped')
  t.match(await lab('daemon', 'node2', 'restart'), { code: 0, stdout: 'up' })
})

t.test('a lab without a registry loads and runs an image', {
  skip: lacking({ tools: ['podman', 'crun'], files: ['/bin/busybox'] }),
}, async t => {
  t.match(await run('node1', 'bash', '-euc', `mkdir -p /run/made/root/bin; cd /run/made
    cp /bin/busybox root/bin; echo 'from the image' >root/file; tar -C root -cf root.tar .
    podman='podman --root /run/made/store --runroot /run/made/run --storage-driver vfs --log-level error'
    $podman import -q root.tar localhost/app; $podman save -q -o app.tar localhost/app
    tapmesh image load -i app.tar
    tapmesh service create --detach --name app --constraint node.hostname==node1 localhost/app \\
      /bin/busybox sh -c '/bin/busybox cat /file; exec /bin/busybox sleep 600'`), { code: 0 })
  t.ok(await soon(async () => /from the image/.test((await run('node1', 'tapmesh', 'service', 'logs', 'app')).stdout)))
})

t.test('a daemon that cannot start is shown with its log', async t => {
  t.equal((await run('node3', 'sh', '-c', 'echo nonsense: 1 >>/etc/tapmesh/tapmesh.yaml')).code, 0)
  const { code, stderr } = await lab('daemon', 'node3', 'restart')
  t.equal(code, 1)
  t.match(stderr, 'node3: the daemon exited; last lines of its log:')
  t.match(stderr, 'nonsense')
})

t.test('down leaves nothing', async t => {
  const own = holdNetNamespaces(t)
  t.not(dwellers(own).length, 0)
  t.equal((await lab('down')).code, 0)
  t.same(dwellers(own), [], 'no process, so no namespace and no device in one')
  t.notOk(existsSync(join(STATE_ROOT, NAME)), 'no state')
  t.notMatch(readFileSync('/proc/self/mountinfo', 'utf8'), `/${NAME}`, 'no mount')
  t.notMatch(readdirSync('/sys/class/net'), /^(node|nat|lan|wan)/, 'no device')
  const again = await lab('down')
  t.equal(again.code, 0)
  t.match(again.stdout, 'nothing to remove')
  t.equal((await lab('status')).code, 1)
})

t.test('99 hosts have their own addresses, and reach each other without learning neighbors', async t => {
  t.teardown(() => lab('down'))
  t.match(await lab('up', '--nodes', '99', '--bare', '--no-daemon', '--nat', '2'), { code: 0, stderr: /^$/ })
  for (const target of ['node1', 'node2', 'node12', '192.168.56.122', '192.168.56.1', '198.51.100.8']) {
    t.equal((await ping('node99', target)).code, 0, target)
  }
  const { stdout } = await run('node99', 'ip', '-4', 'neighbor', 'show', 'nud', 'permanent')
  t.equal(new Set(stdout.match(/lladdr \S+/g)).size, 98)
})

t.test('bad input gets one line that names the thing', async t => {
  const rows: [words: string[], code: number, says: string][] = [
    [['dance'], 2, 'unknown command "dance"'],
    [['up', '--fast'], 2, 'unknown option "--fast"'],
    [['up', '--nodes', '100'], 2, '--nodes 100'],
    [['up', '--nodes'], 2, 'needs a value'],
    [['up', '--name', 'Two Words'], 2, '"Two Words"'],
    [['up', '--name', 'ninechars'], 2, '"ninechars"'],
    [['exec', 'node1'], 2, 'exec HOST -- CMD'],
    [['status', '--nodes', '2'], 2, 'apply only to "up"'],
    [['status', '--bare'], 2, 'applies only to "up"'],
    [['up', '--token'], 2, 'applies only to "ui"'],
    [['load'], 2, 'load IMAGE'],
    [['status', '--ipv6'], 2, 'apply only to "up"'],
    [['up', '--no-daemon', '--peers', 'vteps'], 2, 'omit --no-daemon'],
    [['up', '--nat', '2', '--ipv6'], 2, 'cannot be combined'],
    [['up', '--ipv6-only=4'], 2, 'there is no node4'],
    [['up', '--nat', '2,4'], 2, 'there is no node4'],
    [['up', '--nat', '2+2'], 2, 'node2 is listed twice'],
    [['exec', '--name', OTHER, 'node1', '--', 'true'], 1, `lab "${OTHER}" does not exist`],
    [['logs', '--name', OTHER, 'node1'], 1, `lab "${OTHER}" does not exist`],
  ]
  for (const [words, code, says] of rows) {
    const answer = await exec([LAB, ...words])
    t.equal(answer.code, code, words.join(' '))
    t.match(answer.stderr, says)
    t.equal(answer.stderr.trim().split('\n').length, 1, 'one line')
  }
  t.equal((await lab('up', '--no-daemon', '--nodes', '1')).code, 0)
  t.match(await run('node7', 'true'), { code: 1, stderr: 'it has: node1 client inet' })
  t.match(await lab('daemon', 'client', 'start'), { code: 1, stderr: 'client is not a node' })
  t.match(await lab('daemon', 'node1', 'jump'), { code: 2, stderr: '"jump"' })
  t.match(await lab('daemon', 'node1', 'stop'), { code: 1, stderr: 'is not running' })
  t.match(await lab('logs', 'node1'), { code: 1, stderr: 'no daemon has run' })
  t.match(await lab('up', '--nodes', '2'), { code: 1, stderr: 'up with 1 nodes' })
})

t.test('without podman and crun, up says how to get them', async t => {
  t.match(await onScratchMachine(`uninstall podman; trap 'scripts/lab down --name ${OTHER}' EXIT
    scripts/lab up --nodes 1 --name ${OTHER}`),
  { code: 0, stdout: /is up .*\nlab: note: images need podman and crun; scripts\/setup installs them/ })
})
