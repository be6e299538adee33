// Services near the size limit, from the API, the CLI and a stack file.
// job: service-commands 3
import { writeFileSync } from 'node:fs'
import { untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { serviceOf, serviceOutput, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster' })
const ELSEWHERE = 'node.hostname==node3'
const PRINT = ['sh', '-c', 'printenv A | wc -c; exec sleep 1000']
const LONG = 'x'.repeat(120_000)
const labelsOf = (count: number): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`label${n}`, 'v'.repeat(100)]))

async function untilPrinted(name: string): Promise<void> {
  await untilRunning(lab, 'node1', name, 1)
  await until(`${name} has printed the length of its variable`, async () =>
    (await serviceOutput(lab, 'node1', name)).includes(String(LONG.length + 1)))
}

lab.test('1,024 labels and a long variable reach a node that was stopped, and survive its restart', async t => {
  const manager = lab.client('node1')
  const service = { name: 'api', command: PRINT, env: [`A=${LONG}`], constraints: [ELSEWHERE] }
  await t.rejects(manager.createService({ ...service, labels: labelsOf(1025) }), /at most 1024 labels/)
  await lab.daemon('node3', 'stop')
  await manager.createService({ ...service, labels: labelsOf(1024) })
  await lab.daemon('node3', 'start')
  await untilPrinted('api')
  await t.rejects(manager.updateService('api', { envAdd: [`B=${LONG}`] }), /too large \(\d+ bytes, limit 262144\)/)
  await untilEqual(lab)
  await lab.daemon('node3', 'restart')
  t.same((await serviceOf(lab, 'node3', 'api')).spec.labels, labelsOf(1024))
})

lab.test('the CLI and stack files take long values', async t => {
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'cli', '--constraint', ELSEWHERE,
    '-e', `A=${LONG}`, '--label', `long=${LONG}`, '--', ...PRINT)
  writeFileSync(lab.path('node1', '/run/large.yml'), JSON.stringify({ services: { a: {
    command: PRINT, environment: { A: LONG },
    deploy: { labels: labelsOf(1000), placement: { constraints: [ELSEWHERE] } },
  } } }))
  await lab.tapmesh('node1', 'stack', 'deploy', '-c', '/run/large.yml', 'stack')
  await untilPrinted('cli')
  await untilPrinted('stack_a')
  t.equal((await serviceOf(lab, 'node3', 'cli')).spec.labels['long']?.length, LONG.length)
  t.has((await serviceOf(lab, 'node3', 'stack_a')).spec.labels, labelsOf(1000))
})
