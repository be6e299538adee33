// What a command loads decides how long it takes to start.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test from 'ava'

const LIST_IMPORTS = `data:text/javascript,import { registerHooks } from 'node:module';
  registerHooks({ resolve: (name, context, next) => (console.error(name), next(name, context)) })`

for (const command of ['ps', 'run', 'service create', 'service update']) {
  test(`${command} does not load the schema library`, async t => {
    const args = ['--import', LIST_IMPORTS, join(import.meta.dirname, 'main.ts'), ...command.split(' '), '--help']
    const imports = (await promisify(execFile)(process.execPath, args)).stderr.split('\n')
    t.true(imports.includes('commander'))
    t.false(imports.includes('zod'))
  })
}

const completions: [words: string[], candidate: string, loaded: string[]][] = [
  [['serv'], 'service', []],
  [['service', 'cr'], 'create', []],
  [['service', 'create', '--replica'], '--replicas', ['./service/create.ts']],
]
for (const [words, candidate, loaded] of completions) {
  test(`completing "${words.join(' ')}" loads no other command`, async t => {
    const args = ['--import', LIST_IMPORTS, join(import.meta.dirname, 'main.ts'), '__complete', '--', ...words]
    const { stderr, stdout } = await promisify(execFile)(process.execPath, args)
    t.true(stdout.includes(`${candidate}\t`), stdout)
    t.deepEqual(stderr.split('\n').filter(name => /^\.\/(?:service|network|task)\//.test(name)), loaded)
  })
}
