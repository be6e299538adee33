// The program behind vagrant/failover: runs failover.ts on libvirt machines, with this host as the client.
import { execFileSync } from 'node:child_process'
import { isDeepStrictEqual } from 'node:util'
import { exec } from '../../src/base/exec.ts'
import { vagrantMachines } from '../harness/vagrant.ts'
import { Failover } from './failover.ts'

/** An emulated machine needs minutes to boot. */
const PATIENCE_MS = 1_200_000
const ADDRESS = '192.168.56.9'
/** So that systemd does not start the daemon again. */
const DROP_IN = '/run/systemd/system/tapmesh.service.d/failover.conf'

const { words } = vagrantMachines()
const output = ([program, ...rest]: readonly string[]): string => execFileSync(program!, rest, { encoding: 'utf8' })
const virsh = (...command: string[]): string => output(['virsh', '-q', '-c', 'qemu:///system', ...command])
const domainOf = (node: string): string =>
  virsh('list', '--all', '--name').split('\n').find(name => name.endsWith(`_${node}`))!

async function sh(node: string, script: string): Promise<void> {
  const { code, stderr } = await exec(words(node, ['sh', '-ec', script]), PATIENCE_MS)
  if (code !== 0) throw new Error(`${node}: ${script}: exit ${code}: ${stderr}`)
}

const settings = output(words('node1', ['cat', '/etc/tapmesh/tapmesh.yaml']))
const failover = new Failover({
  words,
  addresses: [ADDRESS],
  device: /dev (\S+)/.exec(output(['ip', 'route', 'get', ADDRESS]))![1]!,
  multiplier: Number(/failureDetectionMultiplier: (\d+)/.exec(settings)?.[1] ?? 1),
  gapMs: 250,
  patienceMs: PATIENCE_MS,
  daemon: {
    kill: node =>
      sh(node, `mkdir -p $(dirname ${DROP_IN}); printf '[Service]\\nRestart=no\\n' >${DROP_IN}
      systemctl daemon-reload; kill -KILL $(cat /run/tapmesh/tapmesh.pid)`),
    start: node => sh(node, `rm -f ${DROP_IN}; systemctl daemon-reload; systemctl start tapmesh`),
    stop: node => sh(node, 'systemctl stop tapmesh'),
    restart: node => sh(node, 'systemctl restart tapmesh'),
  },
  async setCable(node, isPlugged) {
    const [mac] = /(?<=tapmesh-underlay .*)\S{17}/.exec(virsh('domiflist', domainOf(node)))!
    virsh('domif-setlink', domainOf(node), mac, isPlugged ? 'up' : 'down')
  },
  setPower: async (node, isOn) => virsh(isOn ? 'start' : 'destroy', domainOf(node)),
  setWatchdog: (node, isOn) => sh(node, `systemctl service-watchdogs ${isOn}`),
})

const names = process.argv.slice(2)
const known = failover.faults.map(({ name }) => name)
const unknown = names.find(name => !known.includes(name))
if (unknown !== undefined) {
  console.error(`failover: unknown fault "${unknown}"; specify none for all, or some of: ${known.join(', ')}`)
  process.exit(2)
}
const faults = failover.faults.filter(({ name }) => names.length === 0 || names.includes(name))

await failover.setUp()
let failed = 0
for (const fault of faults) {
  const verdicts = Object.entries(await failover.run(fault))
  const isGood = verdicts.every(([, [actual, expected]]) => isDeepStrictEqual(actual, expected))
  console.log(`${isGood ? 'ok  ' : 'FAIL'}  the holder is ${fault.name}`)
  for (const [what, [actual]] of verdicts) console.log(`        ${what}: ${JSON.stringify(actual)}`)
  if (!isGood) failed++
}
await failover.tearDown()
console.log(`failover: ${faults.length} faults, ${faults.length - failed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
