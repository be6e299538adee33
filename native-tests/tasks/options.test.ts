// What a task is made of: files of its own in /etc, a user, a host name, a control group, a time to
// stop in.
// job: processes
import { awaitKernelState, type KernelState, kernelState } from '../harness/kernel-state.ts'
import { useLab } from '../harness/lab.ts'
import { taskOutput } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, needs: { tools: ['ping', 'python3', 'getent', 'taskset', 'pgrep'] } })
const NODE = 'node1'
const TERM_IGNORED = 'trap "" TERM; echo ready; while :; do sleep 0.05; done'
/** Where a task looks for programs, with one of our own before the others. */
const OWN_PATH = '/var/lib/own:/usr/bin:/bin'
const tapmesh = (...words: string[]) => lab.tapmesh(NODE, ...words)
const remove = (...names: string[]) => Promise.all(names.map(name => lab.client(NODE).removeTask(name, true)))
/** By then the log copier has started too. */
const untilReady = (name: string) =>
  until(`${name} is ready`, async () => await taskOutput(lab, NODE, name) === 'ready')

/** Run a command as a task to its end. @returns what it printed */
async function output(options: string[], ...command: string[]): Promise<string> {
  const { code, stdout, stderr } = await lab.run(NODE, 'tapmesh', 'run', '--rm',
    '--network', 'mynet', ...options, '--', ...command)
  if (code !== 0) throw new Error(`${command.join(' ')}: exit ${code}: ${stdout}${stderr}`)
  return stdout.trim()
}

let before: KernelState

lab.test('two networks', async t => {
  await lab.createNetwork('mynet', [NODE])
  await lab.createNetwork('second', [NODE])
  before = await kernelState(lab, NODE)
  t.same(before.namespaces, [])
})

lab.test('a task finds itself by its host name, and asks 127.0.0.11 for all others', async t => {
  const host = await lab.sh(NODE, 'sha256sum /etc/hosts /etc/hostname /etc/resolv.conf')
  await lab.tapmesh(NODE, 'run', '-d', '--name', 'web', '--network', 'mynet,ip=10.0.1.8',
    '--network', 'second,ip=10.0.3.9', '--', 'sleep', '1000')
  const inside = (...words: string[]) => tapmesh('exec', 'web', '--', ...words)
  const { hostname } = await lab.task(NODE, 'web')
  const found = await inside('getent', 'ahostsv4', hostname)
  t.match(found, /^10\.0\.1\.8 /m)
  t.match(found, /^10\.0\.3\.9 /m)
  t.match(await inside('python3', '-c',
    'import socket; print(socket.gethostbyname(socket.gethostname()))'), /^10\.0\.(1\.8|3\.9)$/)
  t.equal(await inside('cat', '/etc/hostname'), hostname)
  t.match(await inside('cat', '/etc/resolv.conf'), /^nameserver 127\.0\.0\.11$/m)
  t.match(await inside('getent', 'hosts', 'localhost'), /^::1/)
  t.notMatch(await inside('cat', '/etc/hosts'), 'node1', 'hosts of the machine are not its own')
  await tapmesh('network', 'disconnect', 'second', 'web')
  t.notMatch(await inside('getent', 'ahostsv4', hostname), '10.0.3.9', 'it follows at once')
  t.equal(await lab.sh(NODE, 'sha256sum /etc/hosts /etc/hostname /etc/resolv.conf'), host)
  await remove('web')
})

lab.test('a bare namespace has the same files for whoever enters it', async t => {
  await tapmesh('run', '-d', '--name', 'bare', '--hostname', 'box.example.com',
    '--network', 'mynet,ip=10.0.1.7')
  t.match(await tapmesh('exec', 'bare', '--', 'getent', 'ahostsv4', 'box'), /^10\.0\.1\.7 /)
  t.equal(await tapmesh('exec', 'bare', '--', 'hostname', '-f'), 'box.example.com')
  t.match(await tapmesh('exec', 'bare', 'cat', '/etc/resolv.conf'), /^nameserver 127\.0\.0\.11$/m)
  await remove('bare')
})

lab.test('a resolv.conf that is a link, as systemd has it, keeps its file', async t => {
  await lab.sh(NODE, `mkdir -p /run/resolve; echo 'nameserver 192.0.2.1' >/run/resolve/stub.conf
    ln -sf /run/resolve/stub.conf /etc/resolv.conf`)
  t.match(await output([], 'cat', '/etc/resolv.conf'), /^nameserver 127\.0\.0\.11$/m)
  t.equal(await lab.out(NODE, 'cat', '/etc/resolv.conf'), 'nameserver 192.0.2.1\n')
  await lab.sh(NODE, `rm /etc/resolv.conf; echo 'nameserver 198.51.100.8' >/etc/resolv.conf`)
})

const REPLACED = ['resolv.conf', 'hosts', 'hostname', 'nsswitch.conf']
/** Ways in which programs replace a file: the last one does so to the file that a link leads to. */
const REPLACINGS: [what: string, script: string][] = [
  ['renamed over', 'cp /etc/$file /etc/.new; mv /etc/.new /etc/$file'],
  ['sed -i', 'sed -i "1s/^/# edited\\n/" /etc/$file'],
  ['removed and written anew', 'cp /etc/$file /run/kept; rm /etc/$file; cp /run/kept /etc/$file'],
  ['a link instead', 'mkdir -p /run/linked; cp /etc/$file /run/linked; '
    + 'ln -sf /run/linked/$file /etc/$file'],
  ['the file behind the link', 'cp /run/linked/$file /run/linked/.new; '
    + 'mv /run/linked/.new /run/linked/$file'],
  ['a file in place of the link', 'cp /run/linked/$file /etc/.new; mv /etc/.new /etc/$file'],
]

lab.test('a task keeps its files in /etc when the host replaces its own', async t => {
  await lab.runTask(NODE, 'web', 'mynet', 'sleep', '1000')
  await lab.bareTask(NODE, 'bare', 'mynet')
  // All but the line for hosts is the host's own nsswitch.conf.
  const sums = 'cd /etc; sha256sum resolv.conf hosts hostname; grep ^hosts: nsswitch.conf'
  const seenIn = (task: string) => tapmesh('exec', task, '--', 'sh', '-c', sums)
  const own = [await seenIn('web'), await seenIn('bare')]
  const shell = lab.start(NODE, 'tapmesh', 'exec', 'bare', '--', 'sh')
  /** What is seen by a program that has been in the bare namespace since before. */
  const seenByShell = async (round: string) => {
    shell.write(`${sums}; echo ${round}\n`)
    await until('the shell answers', () => shell.stdout.includes(`${round}\n`))
    return shell.stdout.split(`${round}\n`)[0]!.split('\n').slice(-1 - REPLACED.length).join('\n')
      .trim()
  }
  let looks = 0
  const keeps = async (what: string) => {
    await until(`both have their own files: ${what}`, async () =>
      await seenByShell(`look ${looks += 1}`) === own[1]
      && (await lab.run(NODE, 'tapmesh', 'exec', 'web', '--', 'sh', '-c', sums)).stdout.trim() === own[0])
  }
  t.equal(await seenByShell('entered'), own[1])
  for (const [what, script] of REPLACINGS) {
    await lab.sh(NODE, `for file in ${REPLACED.join(' ')}; do ${script}; done`)
    await keeps(what)
  }
  const host = await lab.sh(NODE, sums)
  const { pid } = await lab.task(NODE, 'web')
  await lab.daemon(NODE, 'kill')
  await lab.sh(NODE, `for file in ${REPLACED.join(' ')}; do ${REPLACINGS[0]![1]}; done`)
  t.equal(await lab.out(NODE, 'nsenter', '-t', String(pid), '-m', 'sh', '-c', sums), host,
    'without a daemon they are lost')
  await lab.daemon(NODE, 'start')
  await keeps('replaced while there was no daemon')
  t.match(await tapmesh('exec', 'web', '--', 'getent', 'hosts', 'bare'), /^10\.0\.1\./)
  t.equal(await lab.sh(NODE, sums), host, 'and the host has its own')
  await shell.stop()
  await remove('web', 'bare')
})

lab.test('--user: by name, by number, with a group; its home, and what root need not allow',
  async t => {
    const script = 'id -u; id -g; id -G; echo "$HOME"'
    const lines = async (user: string) =>
      (await output(['-u', user], 'sh', '-c', script)).split('\n')
    t.same(await lines('nobody'), ['65534', '65534', '65534', '/nonexistent'])
    t.same(await lines('4242:4343'), ['4242', '4343', '4343', '/'])
    t.same(await lines('daemon:adm'), ['1', '4', '4', '/usr/sbin'])
    const pings = 'cat /etc/hostname >/dev/null && ping -c1 -W60 "$(hostname)" >/dev/null '
      + '&& grep CapEff /proc/self/status'
    t.equal(await output(['-u', 'nobody'], 'sh', '-c', pings), 'CapEff:\t0000000000000000')
    t.equal(await output(['-u', 'nobody'], 'python3', '-c', 'import socket; s = socket.socket(); '
      + 's.bind(("", 80)); print(s.getsockname()[1])'), '80')
  })

lab.test('--hostname, --label: what it is called', async t => {
  await tapmesh('run', '-d', '--name', 'named', '--hostname', 'front', '-l', 'tier=web', '-l', 'x',
    '--network', 'mynet', '--', 'sleep', '1000')
  t.equal(await tapmesh('exec', 'named', 'hostname'), 'front')
  t.match(await lab.task(NODE, 'named'),
    { hostname: 'front', labels: { tier: 'web', x: '' }, service: null, runtime: 'process' })
  await remove('named')
})

lab.test('programs are looked for where PATH of the task says, and are never the shell\'s own',
  async t => {
    await lab.sh(NODE, `mkdir -p /var/lib/own; cp /bin/echo /var/lib/own/exit
      printf '#!/bin/sh\\necho "own $1"; exit 17\\n' >/var/lib/own/sleep
      chmod +x /var/lib/own/sleep`)
    t.equal(await output(['-e', `PATH=${OWN_PATH}`], 'exit', '3'), '3')
    const own = await lab.run(NODE, 'tapmesh', 'run', '--rm', '--network', 'mynet',
      '-e', 'PATH=/var/lib/own:/bin', '--', 'sleep', '9')
    t.match(own, { code: 17, stdout: 'own 9\n' })
    const nowhere = await lab.run(NODE, 'tapmesh', 'run', '--rm', '--network', 'mynet',
      '-e', 'PATH=/var/lib', '--', 'sleep', '9')
    t.match(nowhere, { code: 125, stderr: /"sleep": executable file not found in \$PATH/ })
  })

lab.test('names of service tasks are names of namespaces', async t => {
  const name = `tm-${'a'.repeat(63)}.${'b'.repeat(25)}.${'c'.repeat(25)}`
  await lab.sh(NODE, `ip netns add ${name}; ip netns exec ${name} true; ip -n ${name} link`)
  t.match(await lab.out(NODE, 'ip', 'netns'), name)
  await lab.out(NODE, 'ip', 'netns', 'delete', name)
})

lab.test('stop waits as long as the task was given, unless told otherwise', async t => {
  const stopped = async (options: string[], stopGraceMs: number, ...words: string[]) => {
    await tapmesh('run', '-d', '--name', 'deaf', '--network', 'mynet', ...options, '--',
      'sh', '-c', TERM_IGNORED)
    await untilReady('deaf')
    const began = performance.now()
    await tapmesh('stop', ...words, 'deaf')
    const tookMs = performance.now() - began
    t.match(await lab.task(NODE, 'deaf'), { state: 'exited', exitCode: 137, stopGraceMs })
    await remove('deaf')
    return tookMs
  }
  const own = await stopped(['--stop-grace-period', '1500ms'], 1500)
  t.ok(own >= 1500, `${Math.round(own)} ms`)
  const seconds = await stopped(['--stop-timeout', '1'], 1000)
  t.ok(seconds >= 1000, `${Math.round(seconds)} ms`)
  // It would hang if the task's own period counted.
  await stopped(['--stop-grace-period', '1h'], 3_600_000, '-t', '0')
})

lab.test('a child that left group, session and namespaces ends with its task', async t => {
  const left = async () => (await lab.sh(NODE, "pgrep -fx 'sleep 432[4-6]' || true")).trim()
  await lab.runTask(NODE, 'parent', 'mynet', 'sh', '-c', 'setsid sleep 4324 & '
    + 'unshare --net --uts setsid sleep 4325 & '
    + 'setsid nsenter -t 1 --net --uts sleep 4326 & exec sleep 1000')
  await until('all of them run', async () => (await left()).split('\n').length === 3)
  await remove('parent')
  t.equal(await left(), '')
  t.same(await kernelState(lab, NODE), before)
}, { cgroup2: true })

/** Run a script where the groups of tasks are. */
const inGroups = (script: string): Promise<string> => lab.sh(NODE, `
  cd "$(awk '$3 == "cgroup2" { print $2; exit }' /proc/self/mounts)/tapmesh.slice"
  ${script}`)

lab.test('a task of a daemon that had no unit for them is brought into it', async t => {
  const id = await lab.runTask(NODE, 'older', 'mynet', 'sh', '-c', 'sleep 4328 & echo ready; exec sleep 4329')
  await untilReady('older')
  t.equal(await inGroups(`wc -l <tapmesh-tasks.service/${id}/cgroup.procs`), '3\n', 'the shim and both commands')
  await lab.daemon(NODE, 'kill')
  const pids = await inGroups(`mkdir ${id}; cat tapmesh-tasks.service/${id}/cgroup.procs
    for pid in $(cat tapmesh-tasks.service/${id}/cgroup.procs); do echo $pid >${id}/cgroup.procs; done
    for pid in $(cat tapmesh-tasks.service/log-copier/cgroup.procs); do echo $pid >../cgroup.procs; done
    rmdir tapmesh-tasks.service/${id} tapmesh-tasks.service/log-copier tapmesh-tasks.service`)
  await lab.daemon(NODE, 'start')
  t.equal(await inGroups(`cat tapmesh-tasks.service/${id}/cgroup.procs`), pids, 'the same processes')
  t.equal((await inGroups('ls -d */')).trim(), 'tapmesh-tasks.service/')
  await remove('older')
  t.same(await kernelState(lab, NODE), before)
}, { cgroup2: true })

lab.test('a task that an earlier release left outside its cgroup is moved into it', async t => {
  const id = await lab.runTask(NODE, 'outside', 'mynet', 'sh', '-c', 'sleep 4330 & echo ready; exec sleep 4331')
  await untilReady('outside')
  await lab.daemon(NODE, 'kill')
  const members = `sort -n tapmesh-tasks.service/${id}/cgroup.procs`
  const pids = await inGroups(`pids=$(${members}); for pid in $pids; do echo $pid >../cgroup.procs; done; echo "$pids"`)
  t.equal(await inGroups(members), '')
  await lab.daemon(NODE, 'start')
  t.equal(await inGroups(members), pids)
  await remove('outside')
  t.same(await kernelState(lab, NODE), before)
}, { cgroup2: true })

lab.test('the cgroup of all tasks is created again after systemd has removed it', async t => {
  await inGroups('rmdir tapmesh-tasks.service')
  t.equal(await output([], 'echo', 'again'), 'again')
  t.same(await kernelState(lab, NODE), before)
}, { cgroup2: true })

/** Let the daemon start anew with control groups that it may write, or may not. */
async function remountGroups(mode: 'ro' | 'rw'): Promise<void> {
  await lab.daemon(NODE, 'stop')
  await lab.sh(NODE, `groups=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/self/mounts)
    test -z "$groups" || mount -o remount,bind,${mode} "$groups"`)
  await lab.daemon(NODE, 'start')
}

lab.test('without control groups those in its namespace end', async t => {
  await remountGroups('ro')
  await lab.runTask(NODE, 'parent', 'mynet', 'sh', '-c', 'setsid sleep 4327 & exec sleep 1000')
  await until('both run', async () =>
    (await lab.run(NODE, 'pgrep', '-fx', 'sleep 4327')).code === 0)
  await remove('parent')
  t.equal((await lab.run(NODE, 'pgrep', '-fx', 'sleep 4327')).code, 1)
  await remountGroups('rw')
})

lab.test('another process that got the number of a task is left alone', async t => {
  await lab.runTask(NODE, 'old', 'mynet', 'sh', '-c', 'echo ready; exec sleep 1000')
  await untilReady('old')
  const { pid } = await lab.task(NODE, 'old')
  await lab.daemon(NODE, 'kill')
  // The next process gets the number after the last one: what was the task's is taken by another.
  // That number is not free while a process of the task's group exists.
  await lab.sh(NODE, `kill -KILL -${pid}; while kill -0 -- -${pid} 2>/dev/null; do sleep 0.02; done
    for try in $(seq 200); do
      echo $((${pid} - 1)) >/proc/sys/kernel/ns_last_pid
      setsid sleep 4328 </dev/null >/dev/null 2>&1 &
      test $! != ${pid} || break
      kill $!; wait $! || true
    done
    test $! = ${pid}`)
  await lab.daemon(NODE, 'start')
  t.match(await lab.task(NODE, 'old'), { state: 'exited', exitCode: 137, pid: null })
  await remove('old')
  t.equal((await lab.sh(NODE, `tr '\\0' ' ' </proc/${pid}/cmdline`)).trim(), 'sleep 4328')
  await lab.out(NODE, 'kill', String(pid))
})

lab.test('nothing is left', async t => {
  t.same(await awaitKernelState(lab, NODE, before), before)
})

/** What a process has from its parent, line by line. */
const INHERITED = `cat /proc/self/oom_score_adj; umask; ulimit -Sn
  nice; awk '/^Cpus_allowed_list/ { print $2 }' /proc/self/status
  grep -E '^Sig(Blk|Ign)' /proc/self/status | cut -f2 | sort -u
  for fd in 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do readlink /proc/self/fd/$fd; done
  tr '\\0' '\\n' </proc/$$/environ | cut -d= -f1 | sort | xargs`

lab.test('what the daemon was given by its unit is not handed on to tasks', async t => {
  await lab.daemon(NODE, 'stop')
  const daemon = lab.start(NODE, 'sh', '-c', `
    echo 500 >/proc/self/oom_score_adj; umask 077; cd /tmp; trap '' USR1
    INVOCATION_ID=1 SECRET=x exec 7</etc/hostname nice -n -5 taskset --cpu-list 0 \
      tapmesh daemon --config /etc/tapmesh/tapmesh.yaml`)
  await until('it answers', () => lab.status(NODE).then(() => true, () => false))
  const online = (await lab.out(NODE, 'cat', '/sys/devices/system/cpu/online')).trim()
  t.same((await output([], 'sh', '-c', INHERITED)).split('\n'), [
    '0', '0022', '1024', '0', online, '0000000000000000', 'HOME HOSTNAME PATH PWD',
  ])
  const names = ['hostname', 'folder', 'cgroup', 'path', 'code']
  const values = await output(names.flatMap(name => ['-e', `${name}=mine`]), 'sh', '-c',
    `echo ${names.map(name => `$${name}`).join(' ')}`)
  t.equal(values, names.map(() => 'mine').join(' '), 'variables are as they were given')
  await lab.sh(NODE, 'kill "$(cat /run/tapmesh/tapmesh.pid)"')
  await daemon.exited()
  await lab.daemon(NODE, 'start')
})
