// Secrets and configs: tasks read them as files, and their content appears nowhere else. Gossip is unencrypted here, so
// that the test can inspect it.
import { createHash } from 'node:crypto'
import type { Test } from 'tap'
import type { ServiceTaskView } from '../../src/daemon/orchestrator/services/views.ts'
import { clusterOf, rowsOf, tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { serviceOutput, untilRunning } from '../harness/services.ts'
import { tcpdump, type Tcpdump } from '../harness/tcpdump.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'none', timers: { failureDetectionMultiplier: 3 },
  needs: { tools: ['curl', 'crun', 'tcpdump', 'tar', 'pgrep'], files: ['/bin/busybox'] } })
const SEED = '192.168.56.11:7946'
/** The patterns to search a node for, one per line. The file is in memory, and its content is on no command line. */
const PATTERNS = '/run/patterns'
/** The only worker. */
const WORKER = 'node3'
const ONLY_THERE = ['--constraint', `node.hostname==${WORKER}`, '--restart-delay', '500ms', '--update-monitor', '500ms',
  '--stop-grace-period', '0s', '--network', 'mynet']

const markers: string[] = []
const captures: Tcpdump[] = []
const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex')

/** Creates a random secret from a file in memory, which is removed before any search. */
async function makeSecret(node: string, name: string): Promise<string> {
  const file = '/run/made'
  await lab.sh(node, `umask 077; head -c 24 /dev/urandom | base64 -w0 >${file}; tapmesh secret create -l app=db ${name} ${file}`)
  const marker = await lab.out(node, 'cat', file)
  await lab.out(node, 'rm', file)
  markers.push(marker)
  return marker
}

/** Waits until the service's only task runs, and returns it. */
async function taskOf(node: string, service: string): Promise<ServiceTaskView> {
  return (await untilRunning(lab, node, service, 1))[0]!
}

/** The output of a script run in the task with `exec`. */
async function inTask(node: string, service: string, script: string): Promise<string> {
  const { container } = await taskOf(node, service)
  return lab.tapmesh(WORKER, 'exec', container!, '--', 'sh', '-c', script)
}

/** Where a marker appears on a node: in files newer than the lab, on command lines, or in the log. */
async function placesOn(node: string): Promise<string[]> {
  const writing = lab.start(node, 'sh', '-c', `umask 077
    while read -r line && [ "$line" != end ]; do echo "$line"; done >${PATTERNS}`)
  writing.write([...markers.flatMap(one => [one, Buffer.from(one).toString('base64')]), 'end\n'].join('\n'))
  await writing.exited()
  // /tmp is shared with other tests, which unpack whole root filesystems there.
  const found = await lab.sh(node, `
    written() { find "$@" -type f -newer /run/began ! -path ${PATTERNS} -size -200M -print0 2>/dev/null || :; }
    { written /var/lib /etc /run; written /tmp -maxdepth 2; } | xargs -0r grep -lsF -f ${PATTERNS} || :
    grep -lsF -f ${PATTERNS} /proc/[0-9]*/cmdline /proc/[0-9]*/environ || :
    rm ${PATTERNS}`)
  const log = await lab.log(node)
  return [...found.split('\n').filter(line => line !== ''), ...markers.filter(one => log.includes(one)).map(() => 'log')]
}

async function isNowhere(t: Test, nodes = lab.nodes): Promise<void> {
  for (const node of nodes) t.same(await placesOn(node), [], `${node} has it nowhere`)
  const seen = Buffer.concat(captures.map(one => one.file()))
  t.ok(seen.includes('db-password'), 'the rows were seen in the gossip')
  t.notOk(markers.some(one => seen.includes(one) || seen.includes(Buffer.from(one).toString('base64'))),
    'what they are of was not')
}

lab.test('two managers and a worker', async () => {
  await lab.tapmesh('node1', 'init', '--cluster', 'lab', '--insecure')
  await lab.tapmesh('node2', 'join', '--token', await tokenOf(lab, 'node1', 'manager'), SEED)
  await lab.tapmesh(WORKER, 'join', '--token', await tokenOf(lab, 'node1', 'worker'), SEED)
  await untilWhole(lab)
  await untilEqual(lab)
  for (const node of lab.nodes) {
    await lab.out(node, 'touch', '/run/began')
    captures.push(await tcpdump(lab, node, 'eth1', 'port 7946'))
  }
  await lab.createNetwork('mynet', ['node1'])
  await untilEqual(lab)
})

lab.test('a task on a worker reads a secret created on a manager', async t => {
  const marker = await makeSecret('node1', 'db-password')
  await lab.sh('node1', 'printf "listen 80\\n" | tapmesh config create site.conf -')
  await untilEqual(lab)
  await lab.tapmesh('node1', 'service', 'create', '--name', 'db', ...ONLY_THERE, '--user', 'nobody',
    '--secret', 'db-password', '--secret', 'source=db-password,target=app/own,uid=65534,gid=65534,mode=0400',
    '--config', 'source=site.conf,target=/etc/tapmesh-site.conf',
    '--', 'sh', '-c', 'sha256sum </run/secrets/app/own; exec sleep 1000')
  const { id } = await taskOf('node1', 'db')
  await until('it has read its own', async () =>
    (await serviceOutput(lab, 'node1', id)).join().includes(digestOf(marker)))
  t.equal(await inTask('node1', 'db', `cd /run/secrets; stat -c '%u %g %a' db-password app/own; sha256sum <db-password
    cat /etc/tapmesh-site.conf; chmod 600 app/own 2>&1 | grep -o Read-only; stat -f -c %T /etc/tapmesh-site.conf`),
  [`0 0 444`, '65534 65534 400', `${digestOf(marker)}  -`, 'listen 80',
    'Read-only', 'tmpfs'].join('\n'))
  t.notMatch(await lab.tapmesh('node1', 'secret', 'inspect', 'db-password'), /Data/)
  t.match(await lab.tapmesh('node2', 'config', 'inspect', '--pretty', 'site.conf'), /Data:\nlisten 80/)
})

lab.test('it is in no file, log, command line or gossip of any node', async t => {
  await isNowhere(t)
  t.same((await rowsOf(lab, WORKER, 'secret')).length, 1)
  t.equal(await lab.sh(WORKER, 'find /run/secrets /etc/tapmesh-site.conf -type f -size +0'), '',
    'on the host there is only what it is mounted upon')
})

lab.test("a restarted daemon leaves a task's secret files in place", async t => {
  const { id } = await taskOf('node1', 'db')
  await lab.daemon(WORKER, 'restart')
  await untilWhole(lab)
  await untilEqual(lab)
  t.equal((await taskOf('node1', 'db')).id, id)
  t.equal(await inTask('node1', 'db', 'sha256sum </run/secrets/db-password'), `${digestOf(markers[0]!)}  -`)
})

lab.test('when the manager that created it is gone, another one serves it', async t => {
  await lab.daemon('node1', 'stop')
  await until('node2 knows', async () => (await lab.client('node2').node('node1')).status === 'Down')
  const { id } = await taskOf('node2', 'db')
  await lab.tapmesh('node2', 'service', 'update', '--force', 'db')
  t.not((await taskOf('node2', 'db')).id, id)
  t.equal(await inTask('node2', 'db', 'sha256sum </run/secrets/db-password'), `${digestOf(markers[0]!)}  -`)
})

lab.test('a secret in use cannot be removed, and its replacement is read under the old name', async t => {
  const refused = await lab.run('node2', 'tapmesh', 'secret', 'rm', 'db-password')
  t.equal(refused.code, 1)
  t.match(refused.stderr, /^tapmesh: secret "db-password" is in use by service db; /)
  const marker = await makeSecret('node2', 'db-password-2')
  await lab.tapmesh('node2', 'service', 'update', '--secret-rm', 'db-password',
    '--secret-add', 'source=db-password-2,target=db-password', 'db')
  t.equal(await inTask('node2', 'db', 'cd /run/secrets; ls; sha256sum <db-password'), `db-password\n${digestOf(marker)}  -`)
  t.equal(await lab.tapmesh('node2', 'secret', 'rm', 'db-password'), 'db-password')
  await lab.daemon('node1', 'start')
  await untilWhole(lab)
  await untilEqual(lab)
})

lab.test('a worker is given what its tasks use, and nothing else', async t => {
  await makeSecret('node2', 'other')
  await untilEqual(lab)
  const ask = (name: string) => lab.out(WORKER, process.execPath, `${ROOT}/native-tests/tasks/ask-content.ts`, name, '192.168.56.12')
  const before = (await clusterOf(lab, 'node2'))!.counters['joins.not-entitled'] ?? 0
  t.equal(await ask('other'), 'not-entitled\n')
  t.equal((await clusterOf(lab, 'node2'))!.counters['joins.not-entitled'], before + 1)
  t.match(await ask('db-password-2'), /^given: 32\n$/)
  const { code, stderr } = await lab.run(WORKER, 'tapmesh', 'run', '--network', 'mynet', '--secret', 'other', '--', 'true')
  t.not(code, 0)
  t.match(stderr, /this node is a worker, and only managers can use secrets/)
})

lab.test('without a manager a task waits, and reports why', async t => {
  const { container } = await taskOf('node2', 'db')
  for (const node of ['node1', 'node2']) await lab.daemon(node, 'stop')
  await lab.client(WORKER).killTask(container!)
  const tasks = await until('the reason is told', async () => {
    const all = await lab.api<ServiceTaskView[]>(WORKER, 'services/db/tasks')
    return all.some(({ error }) => error.startsWith('cannot fetch secret "db-password-2" from any manager')) && all
  })
  t.same(tasks.filter(({ state }) => state === 'running'), [])
  for (const node of ['node1', 'node2']) await lab.daemon(node, 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  t.equal(await inTask('node2', 'db', 'sha256sum </run/secrets/db-password'), `${digestOf(markers[1]!)}  -`)
})

lab.test('in a root file system, and for a single task of a manager', async t => {
  await lab.sh('node1', `mkdir -p /var/lib/box/bin; cp /bin/busybox /var/lib/box/bin
    chroot /var/lib/box /bin/busybox --install -s /bin`)
  t.equal(await lab.tapmesh('node1', 'run', '--rm', '--network', 'mynet', '--rootfs', '/var/lib/box', '--secret', 'other',
    '--config', 'site.conf', '--', 'sh', '-c', 'sha256sum </run/secrets/other; cat /site.conf; (echo >>/site.conf) 2>/dev/null || echo no'),
  `${digestOf(markers[2]!)}  -\nlisten 80\nno`)
  await isNowhere(t)
})

lab.test("a task's secrets are removed with it", async t => {
  await lab.client('node2').removeService('db')
  await until('its places are gone', async () =>
    (await lab.sh(WORKER, 'ls -d /run/secrets /etc/tapmesh-site.conf 2>/dev/null || :')) === '')
  await untilEqual(lab)
  t.equal(await lab.tapmesh('node1', 'secret', 'rm', 'db-password-2', 'other'), 'db-password-2\nother')
  await lab.tapmesh('node2', 'leave')
  t.equal(await lab.sh('node2', 'ls /var/lib/tapmesh | grep -x -e secrets -e identity || :'), '')
})
