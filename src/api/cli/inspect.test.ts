// `tapmesh inspect` of a task with templates written for Docker.
import test from 'ava'
import { lab } from './cli.test-kit.ts'

test('templates know Docker\'s names for the fields of a task', async t => {
  const { client, run } = await lab(t)
  const { id, pid } = await client.task('web')
  const shown = async (format: string, ...names: string[]) =>
    (await run('inspect', '-f', format, 'web', ...names)).stdout
  t.is(await shown('{{.Name}}', 'mynet'), 'web\nmynet\n')
  t.is(await shown('table {{.Name}}'), 'NAME\nweb\n')
  t.is(await shown('{{.Id}} {{.ID}}'), `${id} ${id}\n`)
  t.is(await shown('{{.State.Status}} {{.State.Running}} {{.State.Pid}}'), `running true ${pid}\n`)
  t.is(await shown('{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}'), '10.0.1.2\n')
})

test('the JSON of a task has no keys that differ only in case, which some parsers cannot distinguish', async t => {
  const { run } = await lab(t)
  const keys = Object.keys(JSON.parse((await run('inspect', 'web')).stdout)[0]).map(key => key.toLowerCase())
  t.deepEqual(keys, [...new Set(keys)])
})
