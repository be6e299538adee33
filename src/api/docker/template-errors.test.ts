// A template can fail when a task starts, and the reason may quote values that read-only access hides.
import { text } from 'node:stream/consumers'
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { swarmLab } from './docker.test-kit.ts'
import { ROUTES } from './routes.ts'

const SERVICES = {
  // The value of a variable, in a config.
  variable: { env: ['PASSWORD=hunter2'], configs: [{ name: 'variable' }] },
  // The text of the config itself.
  literal: { configs: [{ name: 'literal' }] },
  // The text of a variable, in a branch that the check at creation does not take.
  placeholder: { env: ['A={{if eq .Node.Hostname "node1"}}{{range "hunter2"}}{{end}}{{end}}'] },
}
const CONFIGS = { variable: '{{if gt (env "PASSWORD") 0}}{{end}}', literal: '{{range "hunter2"}}{{end}}' }

test('no route shows read-only access what a template error quotes', async t => {
  const { client, docker, logged, readOnly } = await swarmLab(t)
  for (const [Name, source] of Object.entries(CONFIGS)) {
    await docker.post('/configs/create', { Name, Data: btoa(source), Templating: { Name: 'golang' } })
  }
  for (const [name, options] of Object.entries(SERVICES)) {
    await client.createService({ name, command: ['sleep', '60'], restart: { condition: 'none' }, ...options })
  }
  const failed = async (api: typeof docker): Promise<any[]> =>
    (await api.get('/tasks')).filter(({ Status }: any) => /invalid template/.test(Status.Err))
  await until(async () => (await failed(readOnly)).length === 3, 'three rejected tasks')

  const ids = [...Object.keys(SERVICES), ...(await failed(readOnly)).map(({ ID }) => ID)]
  const query = `all=1&stdout=1&stderr=1&since=0&until=${Date.now() / 1000}`
  for (const { path } of ROUTES.filter(({ method, reads }) => reads && method === 'GET')) {
    for (const id of /^\/(?:services|tasks|configs)\//.test(path) ? ids : ['x']) {
      const response = await readOnly.open('GET', `${path.replace(/[:*]\w+/, id)}?${query}`)
      t.notRegex(await text(response), /hunter2/, path)
    }
  }
  const explained = (await failed(docker)).filter(({ Status }) => Status.Err.includes('hunter2'))
  t.is(explained.length, 2, 'full access sees the reasons that quote only the template')
  t.regex(logged.join(), /invalid template at line 1: check its syntax/, "the daemon's log has no variable's value")
})
