// Misplaced and unknown tapmesh.* labels are reported on each route.
import { readFileSync } from 'node:fs'
import test from 'ava'
import { LABEL_PLACES } from '../../cluster/services/spec/labels.ts'
import { dockerLab } from '../docker/docker.test-kit.ts'
import { clusterLab } from './cli.test-kit.ts'

const LABEL = 'tapmesh.published-addresses'
const MISPLACED = /published-addresses has no effect on a task, .* all addresses; .*deploy\.labels/

test('a service is accepted with a warning for each label that has no effect', async t => {
  const { run } = await clusterLab(t)
  const cases: [string[], RegExp][] = [
    [['--container-label', `${LABEL}=127.0.0.1`], MISPLACED],
    [['--label', 'tapmesh.published-address=127.0.0.1'], /published-address is unknown/],
    [['--label', `${LABEL}= ,`, '-p', '8080:80'], /published-addresses is empty, .* all addresses/],
    [['--label', `${LABEL}=127.0.0.1`, '--network', 'host'], /published-addresses has no effect on the host network/],
    [['--label', 'tapmesh.storage=shared'], /storage has no effect on a service; set it only on volumes/],
    [['--mount', 'src=a,dst=/mnt,volume-label=tapmesh.on-node-loss=wait'], /on-node-loss has no effect on a volume/],
    [['--label', `${LABEL}=127.0.0.1`, '--label', 'tapmesh=1', '-p', '8081:80', '--mount',
      'src=b,dst=/mnt,volume-label=tapmesh.storage=disposable'], /^$/],
  ]
  for (const [n, [options, warning]] of cases.entries()) {
    const { code, stderr } = await run('service', 'create', '-d', '--replicas', '0', '--name', `s${n}`, ...options,
      '--', 'app')
    t.is(code, 0, stderr)
    t.regex(stderr, warning)
  }
  t.regex((await run('service', 'update', '-d', '--env-add', 'A=1', 's0')).stderr, MISPLACED)
  t.is((await run('service', 'update', '-d', '--container-label-rm', LABEL, 's0')).stderr, '')
})

test('run and volume create warn too', async t => {
  const { run } = await clusterLab(t)
  t.regex((await run('run', '-d', '--label', `${LABEL}=127.0.0.1`, '--', 'app')).stderr, MISPLACED)
  t.regex((await run('volume', 'create', '--label', 'Tapmesh.storage=disposable', 'a')).stderr, /is unknown/)
})

test('a Docker client gets the warning for a container', async t => {
  const { control, docker } = await dockerLab(t)
  await control.tasks.images.pull('app:1')
  const Labels = { [LABEL]: '127.0.0.1', 'tapmesh.permitted-addresses': '10.9.0.2' }
  const { body } = await docker.call('POST', '/containers/create', { Image: 'app:1', Labels })
  t.regex(body.Warnings.join('\n'), /^label tapmesh\.published-addresses has no effect on a container.*$/)
})

test('the manual lists the same labels and places', t => {
  const page = readFileSync(new URL('../../../docs/reference/labels.md', import.meta.url), 'utf8')
  const rows = [...page.matchAll(/^\| `(tapmesh\.\S+)` \| (?!node )(.+?) \|/gm)]
  t.deepEqual(Object.fromEntries(rows.map(([, key, places]) => [key, places!.split(', ')])), LABEL_PLACES)
})
