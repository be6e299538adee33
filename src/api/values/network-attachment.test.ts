// Every command that attaches a network takes the same syntax, and an error names the accepted form.
import test from 'ava'
import { clusterLab } from '../cli/cli.test-kit.ts'
import { serviceAttachmentOf, taskAttachmentOf } from './network-attachment.ts'

test('the network is the first field, or name= at any position', t => {
  for (const parse of [taskAttachmentOf, serviceAttachmentOf]) {
    for (const text of ['a', 'name=a']) t.deepEqual(parse(text, '--network'), { network: 'a' })
  }
  for (const text of ['a,ip=10.0.1.8,ip6=fd00::8', 'ip6=fd00::8,name=a,ip=10.0.1.8']) {
    t.deepEqual(taskAttachmentOf(text, '--network'), { network: 'a', address: '10.0.1.8', address6: 'fd00::8' })
  }
  for (const text of ['a,alias=b,alias=c', 'alias=b,name=a,alias=c']) {
    t.deepEqual(serviceAttachmentOf(text, '--network'), { network: 'a', aliases: ['b', 'c'] })
  }
})

test('an error names the option, the cause and the accepted form', t => {
  const forms = new Map<(text: string, option: string) => object, string>([
    [taskAttachmentOf, '[name=]NETWORK[,ip=ADDRESS][,ip6=ADDRESS]'],
    [serviceAttachmentOf, '[name=]NETWORK[,alias=NAME][,ip=VIP][,ip6=VIP]'],
  ])
  const cases = [
    [taskAttachmentOf, 'a,alias=b', 'only services have aliases'],
    [taskAttachmentOf, 'ip=10.0.1.8', 'no network is specified'],
    [taskAttachmentOf, 'a,ip=10.0.1.8,ip=10.0.1.9', 'ip is specified twice'],
    [taskAttachmentOf, 'a,b', 'invalid field "b"'],
    [serviceAttachmentOf, 'a,name=b', 'name is specified twice'],
    [serviceAttachmentOf, 'name=', 'no network is specified'],
    [serviceAttachmentOf, 'a,driver-opt=x=y', 'invalid field "driver-opt=x=y"'],
  ] as const
  for (const [parse, text, cause] of cases) {
    const message = `--option "${text}": ${cause}; expected ${forms.get(parse)}`
    t.throws(() => parse(text, '--option'), { code: 'TM_USAGE', message })
  }
})

test('run, network connect, service create and service update take both forms', async t => {
  const { client, run } = await clusterLab(t)
  const succeeds = async (line: string): Promise<void> => {
    const { code, stderr } = await run(...line.split(' '))
    t.is(code, 0, `${line}: ${stderr}`)
  }
  const aliases = async (): Promise<unknown> => (await client.service('web')).spec.task.networks.map(one => one.aliases)
  await succeeds('network create --subnet 10.9.0.0/24 other')
  await succeeds('run -d --name one --network name=mynet,ip=10.0.1.8 -- sleep 9')
  t.like(await run('network', 'connect', '--ip', '10.9.0.7', 'other,ip=10.9.0.8', 'one'), { code: 2 })
  await succeeds('network connect name=other,ip=10.9.0.8 one')
  t.regex(JSON.stringify((await client.task('one')).endpoints), /"10\.0\.1\.8\b.*"10\.9\.0\.8\b/)
  await succeeds('service create -d --name web --replicas 0 --network mynet,alias=www -- sleep 9')
  t.deepEqual(await aliases(), [['www']])
  await succeeds('service update -d --network-rm name=mynet,alias=www --network-add other,alias=api web')
  t.deepEqual(await aliases(), [['api']])
})
