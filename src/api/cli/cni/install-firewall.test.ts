// `cni install` on a host whose firewall forwards nothing, as Docker sets it up.
import test from 'ava'
import '../../../daemon/fake-kernel/kernel.test-kit.ts' // first, because the test overrides one of its replacements
import { replacements } from '../../../daemon/fake-kernel/loader.test-kit.ts'
import { emptyLab } from '../cli.test-kit.ts'

test('install warns with the rules that pods need, before there is a pod', async t => {
  const rules: string[] = []
  replacements.set('kernel/firewall/iptables.ts', { hasLegacyFilter: (family: number) => family === 4,
    savedFilter: async () => ['*filter', ':FORWARD DROP [0:0]', ...rules, 'COMMIT'].join('\n') })
  const { client, folder, run } = await emptyLab(t)
  const cni = (verb: string) => run('cni', verb, '--bin-dir', folder, '--conf-dir', folder)
  const obstaclesAfterExpose = async () => {
    await client.exposeNetwork('pods')
    return (await client.status()).obstacles
  }
  await client.createNetwork({ name: 'pods', subnet: '10.244.0.0/16' })
  t.deepEqual(await obstaclesAfterExpose(), [], 'host access alone needs no forwarding')

  const { code, stderr } = await cni('install')
  t.is(code, 0)
  t.true(stderr.includes('warning: chain FORWARD of iptables-legacy drops traffic from pods and traffic to pods; run: '
    + 'iptables-legacy -I FORWARD -i tmr+ -j ACCEPT && iptables-legacy -I FORWARD -o tmr+ -j ACCEPT\n'), stderr)

  rules.push('-A FORWARD -i tmr+ -j ACCEPT', '-A FORWARD -o tmr+ -j ACCEPT')
  t.notRegex((await cni('install')).stderr, /FORWARD/)

  rules.length = 0
  await cni('uninstall')
  t.deepEqual(await obstaclesAfterExpose(), [])
})
