// Where fqdn= is accepted and refused: the CLI, the API and stack files, in front of a real daemon.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { clusterLab } from '../cli.test-kit.ts'

const withPeer = (direction: string, fqdn: string) => ({ name: 'p', targets: [{}],
  [direction]: [{ peers: [{ fqdn }], ports: [] }] })

test('only a valid name in an egress rule is accepted', async t => {
  const { client, folder, run } = await clusterLab(t)
  const refusals = {
    '--to any --from fqdn=a.test': /only be the peer of an egress rule/,
    '--egress --from fqdn=a.test': /only be the peer of an egress rule/,
    '--to fqdn=a.test': /add --egress/,
    '--egress --from any --to a.test': /such as fqdn=a\.test/,
    '--egress --from any --to fqdn=a.test,service=a': /cannot be combined/,
    '--egress --from any --to fqdn=*': /whole first label/,
    '--egress --from any --to fqdn=a*.test': /whole first label/,
    '--egress --from any --to fqdn=https://a.test': /without a scheme/,
    '--egress --from any --to fqdn=192.0.2.1': /use cidr=192\.0\.2\.1/,
    '--egress --from any --to fqdn=bücher.test': /ASCII form/,
    '--egress --from any --to fqdn=a..test': /expected a domain name/,
  }
  for (const [line, message] of Object.entries(refusals)) {
    t.regex((await run('policy', 'create', 'p', ...line.split(' '))).stderr, message)
  }
  await t.throwsAsync(client.createPolicy(withPeer('ingress', 'a.test')), { message: /peer of an egress rule/ })
  await t.throwsAsync(client.createPolicy(withPeer('egress', 'a.*')), { message: /whole first label/ })
  await t.throwsAsync(client.createPolicy({ name: 'p', targets: [{ fqdn: 'a.test' }], egress: [] }), {
    message: /fqdn/,
  })

  const deploy = (rules: string) => {
    const path = join(folder, 'stack.yml')
    writeFileSync(path, `services: {a: {command: [sleep, "9"]}}\nx-tapmesh-policy: {p: {targets: any, ${rules}}}`)
    return run('stack', 'deploy', '-c', path, 's')
  }
  t.regex((await deploy('ingress: [{from: fqdn=a.test}]')).stderr, /peer of an egress rule/)
  t.deepEqual(await client.policies(), [])
  await deploy('egress: [{to: [fqdn=*.A.test., {fqdn: b.test}], ports: 443}]')
  t.is((await run('policy', 'ls', '--format', '{{.Egress}}')).stdout, 'fqdn=*.a.test or fqdn=b.test on 443/tcp\n')
})

test('a cluster at the level of the previous release has no rule by name', async t => {
  const { client } = await clusterLab(t)
  const named = withPeer('egress', 'a.test')
  await client.createPolicy(named)
  await t.throwsAsync(client.setFeatureLevel({ max: 3 }), { message: /cannot return to feature level 3: p;/ })
  await client.replacePolicy('p', { ...named, egress: [] })
  await client.setFeatureLevel({ max: 3 })
  await t.throwsAsync(client.replacePolicy('p', named), { message: /needs feature level 4/ })
  await t.throwsAsync(client.createPolicy({ ...named, name: 'q' }), { message: /needs feature level 4/ })
})
