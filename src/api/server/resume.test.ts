import { registerHooks } from 'node:module'
import test from 'ava'

const loaded: string[] = []
const hooks = registerHooks({ load: (url, context, next) => (loaded.push(url), next(url, context)) })
const { guessRunDirectory } = await import('./resume.ts')
hooks.deregister()

test('the first stage loads no package but koffi, and nothing of the control plane', t => {
  t.true(loaded.some(url => url.endsWith('/restart/holder.ts')))
  t.deepEqual(loaded.filter(url => url.includes('/node_modules/') && !/koffi/.test(url)), [])
  t.deepEqual(loaded.filter(url => /\/src\/(?:api\/cli|kernel\/netlink|daemon\/(?!network\/)|overlay\/(?!workers\/))/.test(url)), [])
})

test('the run directory is found in the usual forms of YAML', t => {
  for (const text of ['paths:\n  run: /run/x # mine\n', 'paths: { state: /s, run: /run/x }',
    '{"paths":{"run":"/run/x"}}', "# run: /run/old\npaths:\r\n  run: '/run/x'\r\n"]) {
    t.is(guessRunDirectory(text), '/run/x', text)
  }
  t.is(guessRunDirectory('paths:\n  # run: /run/x\n  state: /s\n'), '/run/tapmesh')
})
