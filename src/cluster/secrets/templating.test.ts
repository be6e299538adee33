import test from 'ava'
import { UsageError } from '../../base/errors.ts'
import fc from '../../base/fast-check.test-kit.ts'
import { sampleContext } from '../services/spec/template-context.ts'
import type { ContentKind } from './limits.ts'
import { fileOf } from './rows.ts'
import { checkContentTemplate, renderContents } from './templating.ts'

const file = (kind: ContentKind, name: string, text: string | Buffer, target?: string) =>
  ({ ...fileOf(kind, { name, target }), content: Buffer.from(text) })
const GIVEN = [file('secret', 'shop_key.v2', 'hunter2', 'key'), file('config', 'base', '{{raw}}', '/etc/base'),
  file('secret', 'binary', Buffer.from([0xff]))]
const context = sampleContext('web', Object.fromEntries([...'abcdefghij'].map(key => [key, key])))

function rendered(text: string, kind: ContentKind = 'config'): string {
  const files = [{ ...file(kind, 't', text), isTemplate: true }, ...GIVEN]
  return Buffer.from(renderContents(files, ['A=b=c'], context)[0]!.content).toString()
}

test('a template reads the context, the environment, and secrets and configs by target', t => {
  t.is(rendered('\ufeff{{.Service.Name}} {{env "A"}}{{env "B"}} {{secret "key"}} {{config "/etc/base"}}\\n à {{- "!"}}'),
    '\ufeffweb b=c hunter2 {{raw}}\\n à!')
})

for (const [text, message] of [
  ['a\n{{secret "other"}}', /^config "t": invalid template at line 2: secret target "other" not found/],
  ['{{config "key"}}', /config target "key" not found/],
  ['{{if false}}\n\n{{$labels.instance}}{{end}}', /line 3: undefined variable "\$labels"/],
  ['{{secret "binary"}}', /invalid template at line 1/],
  [`${'{{range $.Service.Labels}}'.repeat(20)}${'{{end}}'.repeat(20)}`, /more than 50000 steps/],
  [`{{$a := "x"}}${'{{$a = print $a $a}}'.repeat(21)}{{$a}}`, /too large after its template is rendered/],
  [`{{$a := "x"}}${'{{$a = print $a $a}}'.repeat(20)}{{join $a ${'1 '.repeat(400)}}}`, /too much text/],
] as const) {
  test(`refused: ${message.source}`, t => void t.throws(() => rendered(text), { instanceOf: UsageError, message }))
}

test('no error quotes a secret', t => {
  const failures = [() => rendered('{{(secret "key").x}}'), () => rendered('{{secret (secret "key")}}'),
    () => rendered('{{ hunter2 }}', 'secret'), () => checkContentTemplate(file('secret', 't', '{{^hunter2'))]
  for (const fail of failures) t.notRegex(t.throws(fail, { message: /at line 1: / }).message, /hunter2/)
})

test('no error quotes an environment value or another config', t => {
  for (const value of ['(env "A")', '(config "/etc/base")']) {
    for (const use of ['if gt % 0', 'range %', 'if index % 1', 'if %.x', 'if secret %', 'if config %']) {
      const text = `{{${use.replace('%', value)}}}{{end}}`
      t.notRegex(t.throws(() => rendered(text), { message: /at line 1: / }).message, /b=c|raw/, text)
    }
  }
})

test('any template is rendered or refused', async t => {
  const word = fc.constantFrom('{{', '}}', '{{', '}}', '{{end}}', '{{else}}', '{{if ', '{{range ', ' ', '-', '(', ')', '|', '"key"',
    ' secret ', ' slice ', ' join ', ' eq ', ' index ', ' len ', '.', '.Service.Labels', '$a', ':=', '=', '1', 'nil', '\n')
  await fc.assert(fc.property(fc.array(word, { maxLength: 12 }), words => {
    try {
      rendered(`{{${words.join('')}}}`)
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
    }
  }), { numRuns: 2000 })
  t.pass()
})
