// The policies of a stack outlast the tasks that they allow to connect.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { clusterLab } from '../cli.test-kit.ts'

const stackWith = (service: string): string =>
  `services: {${service}: {image: x, networks: [mynet]}}\nnetworks: {mynet: {external: true}}\n`
const POLICY = 'x-tapmesh-policy: {db: {targets: [service=/db], ingress: [{from: [service=api]}]}}'

for (const command of ['rm', 'deploy --prune']) {
  test(`stack ${command} removes policies only after the tasks have exited`, async t => {
    const { client, folder, processOf, requests, run } = await clusterLab(t)
    const path = join(folder, 'stack.yml')
    writeFileSync(path, stackWith('api') + POLICY)
    t.like(await run('stack', 'deploy', '-c', path, 's'), { code: 0 })
    const api = await processOf('s_api.1')
    api.signal = signal => void api.signals.push(signal)

    writeFileSync(path, stackWith('other'))
    const removal = run('stack', ...command.split(' '), ...command === 'rm' ? [] : ['-c', path], 's')
    await until(() => api.signals.length > 0, 'the grace period to start')
    const polls = requests('table').length
    await until(() => requests('table').length > polls || requests('removePolicy').length > 0, 'the next request')
    t.deepEqual(requests('removePolicy'), [])
    api.exit(0)
    t.like(await removal, { code: 0 })
    t.deepEqual(await client.policies(), [])
  })
}
