// Three programs that do ordinary work with the installed package tapmesh-overlay, from a tarball and from a git URL.
import type { Test } from 'tap'
import type { Endpoint } from '../../src/overlay/overlay.ts'
import { useLab } from '../harness/lab.ts'
import { buildLibrary, FORMS } from './library-package.ts'
import { Programs, useDirectory, UserProject } from './user-project.ts'

type Load = Readonly<{ responses: number; fromWithdrawn: number; failures: string[] }>

const directory = useDirectory()
const lab = useLab({ nodes: 3, daemons: false, needs: { tools: ['npm', 'git', 'ping'] } })
const describe = (endpoints: readonly Endpoint[]): string[] =>
  endpoints.map(({ address, host, namespace, state }) => `${address} ${host} ${namespace} ${state}`).sort()

function startPrograms(t: Test, nodes: readonly string[], project: UserProject, file: string): Programs {
  const programs = new Programs(lab)
  t.teardown(() => programs.kill())
  for (const node of nodes) programs.start(node, project, file)
  return programs
}

for (const form of FORMS) {
  const project = new UserProject(directory, 'tapmesh-overlay')

  lab.test(`${form}: the programs pass a strict type check`, async t => {
    await project.install(await buildLibrary(form, directory))
    t.equal(await project.typeErrors('harness.ts', 'harness-peer.ts', 'scheduler.ts', 'scheduler-server.ts',
      'scheduler-load.ts', 'crowd.ts', 'crowd-knock.ts', 'tunnel.ts'), '')
  })

  lab.test(`${form}: a node:test harness that blocks in execSync for a minute loses no ping`, async t => {
    const peer = startPrograms(t, ['node1'], project, 'harness-peer.ts')
    await peer.reach('attached')
    const harness = peer.startAlone('node2', project, 'harness.ts')
    t.equal(await harness.exited(), 0, 'the harness passes', { output: harness.stdout + harness.stderr })
    const [summary, seconds] = /303 replies in (\d+) s/.exec(harness.stdout) ?? []
    t.ok(Number(seconds) >= 60, summary)
    peer.resume()
    const [states] = await peer.pass<string[]>('states')
    t.ok(states!.includes('alive') && !states!.includes('dead'), `the peer saw it ${states}`)
    t.same(await peer.failures(), [])
  })

  lab.test(`${form}: a scheduler replaces every backend on three hosts under load, and fails no request`, async t => {
    const schedulers = startPrograms(t, lab.nodes, project, 'scheduler.ts')
    // At each version, every client has had a response from each of its six backends, and the older ones are gone.
    for (const checkpoint of ['deployed', 'connected', 'v0', 'v1', 'v2', 'v3']) await schedulers.pass(checkpoint)
    const loads = await schedulers.pass<Load>('load')
    const sum = (field: 'responses' | 'fromWithdrawn') => loads.reduce((total, load) => total + load[field], 0)
    t.same(loads.flatMap(({ failures }) => failures), [], `no failure beside ${sum('responses')} responses`)
    t.ok(sum('fromWithdrawn') > 0, `${sum('fromWithdrawn')} responses ended after their backend had left the VIP`)
    t.same(await schedulers.failures(), [])
  })

  lab.test(`${form}: three hosts attach 100 namespaces each at once, and all 300 reach each other`, async t => {
    const hosts = startPrograms(t, lab.nodes, project, 'crowd.ts')
    await hosts.pass('joined')
    const attached = (await hosts.pass<Endpoint[]>('attached')).flat()
    t.equal(new Set(attached.map(({ address }) => address)).size, 300, 'the addresses differ')
    t.same(attached.filter(({ state }) => state !== 'active'), [])
    for (const known of await hosts.pass<Endpoint[]>('endpoints')) t.same(describe(known), describe(attached))
    for (const checkpoint of ['resolved', 'prepared']) await hosts.pass(checkpoint)
    t.same((await hosts.pass('reached')).flat(), attached.map(({ address }) => ({ address, reached: 300 })))
    t.same(await hosts.failures(), [])
    for (const node of lab.nodes) t.equal(await lab.out(node, 'ip', 'netns', 'list'), '')
  })
}
