// The real docker CLI against the tasks of a node: exec through pipes and terminals, and logs. DOCKER_CLI selects
// another version of the client.
// job: docker-clients
import { join } from 'node:path'
import { makeRootfs } from '../harness/images.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster',
  needs: { dockerClients: true, tools: ['crun', 'curl', 'python3'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const DOCKER = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config',
  process.env['DOCKER_CLI'] ?? DOCKER_CLIENTS.docker]
/** A task in a container, and a process of the host. */
const TASKS = ['box', 'plain']

const docker = (...words: string[]) => lab.run(NODE, ...DOCKER, ...words)
const sh = (script: string) => lab.sh(NODE, `docker() { ${DOCKER.join(' ')} "$@"; }; ${script}`)
const isRunning = async (command: string) => (await lab.run(NODE, 'pgrep', '-fx', command)).code === 0

async function atTerminal(steps: (string | number)[][], ...words: string[]): Promise<{ exitCode: number; output: string }> {
  const { stderr, stdout } = await lab.run(NODE, 'python3', join(ROOT, 'native-tests/harness/at-terminal.py'), '30', '100',
    JSON.stringify(steps), ...DOCKER, ...words)
  if (stdout === '') throw new Error(stderr)
  return JSON.parse(stdout)
}

lab.test('tasks are listed as containers', async t => {
  await lab.client(NODE).createNetwork({ name: 'wire' })
  await makeRootfs(lab, NODE, '/run/box')
  const task = { command: ['sleep', '600'], env: ['A=task'] }
  await lab.bareTask(NODE, 'box', 'wire', { ...task, runtime: 'crun', rootfs: '/run/box' })
  await lab.bareTask(NODE, 'plain', 'wire', task)
  t.equal((await docker('ps', '--format', '{{.Names}} {{.State}}')).stdout, 'plain running\nbox running\n')
})

for (const task of TASKS) {
  lab.test(`exec in ${task} has its options, both streams and an exit code`, async t => {
    t.same(await docker('exec', '-u', '7:8', '-w', '/bin', '-e', 'B=two words', task, 'sh', '-c',
      'echo "$(id -u):$(id -g) $A $B $(pwd -L | sed s,/usr,,)"; cat; echo oops >/dev/stderr; kill -9 $$'),
    { code: 137, stdout: '7:8 task two words /bin\n', stderr: 'oops\n' })
    t.equal((await docker('exec', task, 'no-such-program')).code, 127)
    t.equal((await docker('exec', task, '/bin')).code, 126)
    t.match(await docker('exec', task, 'sh', '-c', 'sleep 600 & echo left'), { code: 0, stdout: 'left\n' })
    await docker('exec', '-d', task, 'sh', '-c', `head -c 1000000 /dev/zero; exec sleep 60${task.length}`)
    await until('the detached command', () => isRunning(`sleep 60${task.length}`))
  })

  lab.test(`exec -i in ${task} copies all input and output, and passes on the end of input`, async t => {
    const [sent, received] = (await sh(`head -c 8000000 /dev/urandom >/run/data; md5sum </run/data
      docker exec -i ${task} cat </run/data | md5sum`)).trim().split('\n')
    t.equal(received, sent)
    t.equal((await sh(`yes | docker exec -i ${task} head -n 1 2>&1`)).trim(), 'y')
  })

  lab.test(`exec -it in ${task} has a terminal that follows the client's`, async t => {
    const size = (rows: number, columns: number) => [
      ['type', `until [ "$(stty size)" = "${rows} ${columns}" ]; do sleep 0.1; done; echo $((${rows}*1000))\n`],
      ['see', `${rows}000`]]
    t.match(await atTerminal([['see', '# '], ...size(30, 100), ['resize', 40, 120], ...size(40, 120),
      // The job prints the word itself: before it has the terminal, Ctrl-C would go to the shell.
      ['type', "sh -c 'trap \"echo $((6*8))down; exit\" INT; echo $((6*7))up; while :; do sleep 0.1; done'\n"],
      ['see', '42up'], ['type', '\u0003'], ['see', '48down'], ['type', 'exit 5\n'], ['end']], 'exec', '-it', task, 'sh'),
    { exitCode: 5 })
  })

  lab.test(`a command on a terminal in ${task} keeps running after the detach keys`, async t => {
    const left = task === 'box' ? '/left' : '/run/left'
    const command = `sleep 70${task.length}`
    await atTerminal([['see', 'up'], ['type', '\u0010\u0011'], ['end']],
      'exec', '-it', task, 'sh', '-c', `echo up; until [ -e ${left} ]; do sleep 0.1; done; head -c 1000000 /dev/zero; exec ${command}`)
    await docker('exec', task, 'touch', left)
    t.ok(await until('the command', () => isRunning(command)))
  })
}

lab.test('as in Docker, the output of a terminal has frames unless the start request sets Tty', async t => {
  const curl = 'curl -sf --unix-socket /run/tapmesh/docker.sock'
  const output = await sh(`id=$(${curl} -d '{"Cmd":["echo"],"Tty":true,"AttachStdout":true}' localhost/containers/plain/exec)
    ${curl} -d '{}' "localhost/exec/$(echo "$id" | cut -d'"' -f4)/start" | od -An -tx1`)
  t.equal(output.trim(), '01 00 00 00 00 00 00 02 0d 0a')
})

lab.test('logs -f ends with the task, and the log of a terminal has no frames', async t => {
  await lab.bareTask(NODE, 'talker', 'wire',
    { command: ['sh', '-c', 'echo out; echo err >&2; until [ -e /run/go ]; do sleep 0.1; done; echo last; exit 3'] })
  await lab.bareTask(NODE, 'screen', 'wire', { command: ['echo', 'raw'], tty: true })
  t.equal((await sh('docker logs -f talker 2>/run/err | { read -r a; touch /run/go; echo $a $(cat) $(cat /run/err); }')).trim(),
    'out last err')
  t.equal((await docker('wait', 'talker')).stdout, '3\n')
  t.equal((await docker('logs', '-f', 'screen')).stdout, 'raw\r\n')
  t.equal((await docker('rm', '-f', 'talker', 'screen', ...TASKS)).code, 0)
  t.same(await lab.client(NODE).tasks(), [])
})
