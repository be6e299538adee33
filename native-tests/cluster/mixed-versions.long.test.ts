// This tree shares a cluster with each earlier release, whichever of the two admits the other, and both sides report
// the two versions. The old-release tests cover services and upgrades.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type Manifest, ownManifest } from '../../src/base/version.ts'
import { joinThrough } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { hasTimers, RELEASE, RELEASES, useRelease } from '../harness/release.ts'
import { until } from '../harness/wait.ts'

const { version } = ownManifest()
const CURRENT = 'node1'
/** Runs each release in turn. */
const OLD = 'node2'
/** No node is declared dead, however slow the machine is. */
const failureDetectionMultiplier = 60

const lab = useLab({ nodes: 2, daemons: false, timers: { failureDetectionMultiplier },
  needs: { tools: ['git', 'tar'], commit: RELEASE } })

async function checkVersions(t: Test, oldVersion: string, hasDoctor: boolean): Promise<void> {
  for (const node of [CURRENT, OLD]) {
    const nodes = await until(`${node} lists two ready nodes`, async () => {
      const ready = (await lab.client(node).nodes()).filter(({ status }) => status === 'Ready')
      return ready.length === 2 ? ready : null
    })
    t.same(Object.fromEntries(nodes.map(one => [one.name, one.version])), { [CURRENT]: version, [OLD]: oldVersion })
    if (oldVersion === version || (node === OLD && !hasDoctor)) continue
    const { findings } = (await lab.client(node).doctor()).checks.find(({ name }) => name === 'versions')!
    t.same(findings.map(finding => finding.node), [OLD], `the doctor of ${node} reports the older node`)
    t.match(findings[0]?.text, version)
  }
}

lab.test('the daemon reports the version of this tree', async t => {
  await lab.daemon(CURRENT, 'start')
  t.equal((await lab.status(CURRENT)).version, version)
})

lab.test("Docker's client accepts the version", async t => {
  const docker = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config',
    DOCKER_CLIENTS.docker]
  t.equal(await lab.out(CURRENT, ...docker, 'version', '--format', '{{.Server.Version}}'), `${version}\n`)
  t.equal(await lab.out(CURRENT, ...docker, 'info', '--format', '{{.ServerVersion}}'), `${version}\n`)
}, { dockerClients: true })

for (const commit of RELEASES) {
  const tree = useRelease(lab.lacks === false, failureDetectionMultiplier, commit)
  const old = new Lab({ nodes: 2, tree, timers: hasTimers(commit) && { failureDetectionMultiplier } })
  lab.test(`release ${commit} admits this tree, and joins it`, async t => {
    const released = JSON.parse(readFileSync(join(tree, 'package.json'), 'utf8')) as Manifest
    t.teardown(async () => {
      await lab.daemon(OLD, 'stop')
      await lab.sh(OLD, 'rm -rf /var/lib/tapmesh/*')
    })
    await old.daemon(OLD, 'start')
    for (const [first, second] of [[OLD, CURRENT], [CURRENT, OLD]] as const) {
      await lab.client(first).initCluster({ name: 'lab' })
      await joinThrough(lab, first, second, 'manager')
      await checkVersions(t, released.version, commit !== RELEASE)
      for (const member of [second, first]) await lab.client(member).leaveCluster(true)
    }
  })
}
