// A three-tier stack runs under audit. After the output of `policy suggest` is applied, only its connections pass.
import { untilBalanced, untilServing } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { placeOf, untilSteered } from '../harness/services.ts'
import { typedAt } from '../harness/typed.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true, needs: { tools: ['curl'] } })
const TIERS = ['web', 'api', 'db']
const STACK = `
services:
${TIERS.map((name, n) => `  ${name}:
    command: tapmesh whoami --port 80
    ports: ["${8080 + n}:80"]
    deploy: {placement: {constraints: [node.hostname==node${n + 1}]}}`).join('\n')}
x-tapmesh-policy:
  closed: {targets: any, ingress: [], egress: [], audit: true}`

const PATHS = ['client', ...TIERS].flatMap(from => TIERS.filter(to => to !== from).map(to => `${from} ${to}`))
const USED = ['client web', 'web api', 'api db']
const places = new Map([['client', 'client']])
const vips = new Map<string, string>()

async function connects(path: string, seconds: number): Promise<boolean> {
  const [from = '', to = ''] = path.split(' ')
  const url = from === 'client' ? `http://192.168.56.12:${8080 + TIERS.indexOf(to)}/` : `http://${vips.get(to)}/`
  return (await lab.run(places.get(from)!, 'curl', '-sf', '--max-time', String(seconds), url)).code === 0
}

async function recorded(verdict: string): Promise<Set<string>> {
  const { connections } = await lab.client('node1').connections()
  return new Set(connections.filter(one => one.verdict === verdict && one.port === 80).map(({ direction, peer, target }) =>
    (direction === 'ingress' ? [peer, target] : [target, peer]).map(one => one.service?.replace('tiers_', '') ?? 'client')
      .concat(direction).join(' ')))
}

lab.test('under audit, the connections of the application pass and are recorded', async t => {
  await lab.sh('node1', `tapmesh stack deploy -c - tiers <<'YAML'${STACK}\nYAML`)
  for (const [n, name] of TIERS.entries()) {
    const [task] = await untilServing(lab, `tiers_${name}`, 1, 80)
    places.set(name, await placeOf(lab, task!))
    vips.set(name, await untilBalanced(lab, `tiers_${name}`, 'tiers_default', 1))
    await untilSteered(lab, 'node2', 8080 + n)
  }
  for (const path of USED) t.ok(await connects(path, 30), path)
  const expected = [...USED.map(path => `${path} ingress`), 'web api egress', 'api db egress'].sort()
  t.same(await until('both ends have recorded the connections', async () => {
    const all = await recorded('audited')
    return all.size >= expected.length && [...all].sort()
  }), expected)
})

lab.test('the suggested commands keep the application working and deny everything else', async t => {
  await lab.sh('node1', 'tapmesh policy suggest >/run/rules.sh && sh /run/rules.sh && sh /run/rules.sh')
  t.same((await lab.client('node1').policies()).filter(({ spec }) => !spec.audit).map(({ name }) => name).sort(),
    ['from-tiers_api', 'from-tiers_web', 'tiers_closed', 'to-tiers_api', 'to-tiers_db', 'to-tiers_web'])
  const passed = await Promise.all(PATHS.map(path => connects(path, USED.includes(path) ? 20 : 1)))
  if (!t.same(PATHS.filter((_, n) => passed[n]), USED, await lab.out('node1', 'cat', '/run/rules.sh'))) return
  await until('each of the others was denied by a policy', async () => {
    const denied = [...await recorded('denied')]
    const missing = PATHS.filter(path => !USED.includes(path) && !denied.some(one => one.startsWith(path)))
    // On a busy machine, curl may give up before it has sent anything.
    for (const path of missing) t.notOk(await connects(path, 2), path)
    return missing.length === 0
  })
  t.notMatch(await lab.tapmesh('node1', 'policy', 'suggest'), /^tapmesh/m, 'the denied connections are not suggested')
})

lab.test('a terminal shows the rows of the ended audit only with --all', async t => {
  const current = (await typedAt(lab, 'node1', 'tapmesh policy connections')).join('\n')
  t.notMatch(current, /audited/)
  t.match(current, /superseded rows not shown; add --all/)
  t.match((await typedAt(lab, 'node1', 'tapmesh policy connections --all')).join('\n'), /audited/)
})

lab.test('the stack and the suggested policies are removed', async t => {
  await lab.sh('node1', 'tapmesh stack rm tiers && tapmesh policy rm $(tapmesh policy ls -q)')
  t.same(await lab.client('node1').policies(), [])
})
