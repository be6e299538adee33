// A node without the optional addons works, logs one warning, and doctor reports what it could not test there.
import { join } from 'node:path'
import { untilWhole } from '../harness/cluster.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { untilSteered } from '../harness/services.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', ipv6: true, needs: { cap: true, rawSocket: true } })
const [MANAGER, BARE] = ['node1', 'node2'] as const
const WARNING = 40

lab.test('the log has one warning without a stack trace', async t => {
  // Each host has its own mount namespace.
  for (const addon of ['cap', 'raw-socket']) {
    await lab.out(BARE, 'mount', '-t', 'tmpfs', 'empty', join(ROOT, 'node_modules', addon, 'build'))
  }
  await lab.daemon(BARE, 'restart')
  await untilWhole(lab)
  await lab.createNetwork('mynet', [MANAGER], { ipv6: true })
  await lab.client(MANAGER).createService({ name: 'web', networks: [{ network: 'mynet' }],
    ports: [{ published: 8080, target: 80 }], command: ['sleep', 'infinity'] })
  await untilSteered(lab, BARE, 8080)
  const entries = (await lab.log(BARE)).split('\n').filter(line => line.includes('raw-socket'))
    .map(line => JSON.parse(line) as Record<string, unknown>)
  t.match(entries, [{ level: WARNING, addon: 'raw-socket', reason: /requires the optional package "raw-socket"/ }])
  t.equal(entries.length, 1)
  t.notOk(entries.some(entry => 'err' in entry), 'no stack trace')
})

lab.test('doctor names the node, what it could not test, and the fix', async t => {
  for (const node of lab.nodes) {
    const { code, stdout } = await lab.run(node, 'tapmesh', 'doctor')
    const [summary, ...rest] = stdout.trim().split('\n\n')
    const notes = rest.filter(note => note.startsWith('not tested'))
    t.match({ code, summary }, { code: 0, summary: /^\d+ checks found no problems$/ })
    t.match(notes, [
      /^not tested on node2: probing the path MTU requires the optional package "raw-socket", which .*; \w+ /,
      /^not tested on node2: finding packets that a firewall drops requires the optional package "cap", which /,
    ])
    t.equal(notes.length, 2)
  }
})
