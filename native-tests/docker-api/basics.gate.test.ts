// The life of a service through the Docker socket, without a client program. cli.test.ts uses the docker CLI.
// job: basics 2
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import { useLab } from '../harness/lab.ts'
import { untilConverged } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster' })

function call(method: string, path: string, body?: object): Promise<string> {
  const socketPath = lab.path('node1', '/run/tapmesh/docker.sock')
  return new Promise((resolve, reject) => {
    request({ socketPath, method, path: `/v1.44${path}`, headers: { 'content-type': 'application/json' } },
      async response => {
        const content = await text(response)
        if (response.statusCode! < 300) resolve(content)
        else reject(new Error(`${method} ${path}: ${response.statusCode} ${content}`))
      }).on('error', reject).end(JSON.stringify(body))
  })
}
const json = async (method: string, path: string, body?: object) => JSON.parse(await call(method, path, body))

lab.test('a service is listed, scaled, read, entered and removed', async t => {
  t.same((await json('GET', '/nodes')).map(({ Description }) => Description.Hostname).sort(), lab.nodes)
  await call('POST', '/networks/create', { Name: 'wire', Driver: 'overlay' })
  await lab.client('node1').createService({
    name: 'app',
    networks: [{ network: 'wire' }],
    env: ['WORD=hello'],
    command: ['sh', '-c', 'echo started; exec sleep 100000'],
  })
  await untilConverged(lab, 'app', 1)

  const { ID, Spec, Version } = await json('GET', '/services/app')
  await call('POST', `/services/${ID}/update?version=${Version.Index}`, { ...Spec,
    Mode: { Replicated: { Replicas: 2 } } })
  await untilConverged(lab, 'app', 2)
  const running = (await json('GET', '/tasks')).filter(({ Status }) => Status.State === 'running')
  t.equal(new Set(running.map(({ NodeID }) => NodeID)).size, 2)
  await t.rejects(call('POST', `/services/${ID}/update?version=${Version.Index}`, Spec), /out of sequence/)
  await until('both tasks have logged',
    async () => (await call('GET', '/services/app/logs?stdout=1')).match(/started/g)?.length >= 2)

  const [container] = await json('GET', '/containers/json')
  const { Id } = await json('POST', `/containers/${container.Id}/exec`, { AttachStdout: true,
    Cmd: ['sh', '-c', 'echo $WORD; exit 3'] })
  t.match(await call('POST', `/exec/${Id}/start`, {}), 'hello\n')
  t.equal((await json('GET', `/exec/${Id}/json`)).ExitCode, 3)

  await call('DELETE', '/services/app')
  await until('no container is left', async () => (await json('GET', '/containers/json')).length === 0)
})
