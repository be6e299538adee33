import test from 'ava'
import { checkPlaceholders, fillPlaceholders } from './placeholders.ts'
import { sampleContext } from './template-context.ts'

const sample = sampleContext('web', { 'a.b': 'c', 'n': '$1' })
const context = { ...sample, Task: { ...sample.Task, Slot: '3' } }

const rows: [text: string, filled: string, isBasic: boolean][] = [
  ['', '', true],
  ['{{ .Service.Name }}-{{.Task.Slot}}}} {{', 'web-3}} {{', true],
  ['{.Task.Slot}', '{.Task.Slot}', true],
  ['{{a,\nb}} \\n{{\n.Task.Slot\n}}', '{{a,\nb}} \\n3', true],
  ['{{.Service.Labels.n}}', '$1', false],
  ['{{index .Service.Labels "a.b"}}{{index .Service.Labels "none"}}', 'c', false],
  ['{{if eq .Task.Slot "1"}}primary{{else}}replica{{end}}', 'replica', false],
  ['{{join "-" .Node.Platform.OS .Task.Slot}}', 'linux-3', false],
  ['{{- .Task.Slot}}', '3', false],
]
for (const [text, filled, isBasic] of rows) {
  test(`filled: ${JSON.stringify(text)}`, t => {
    t.deepEqual(fillPlaceholders({ env: [`A=${text}`] }, context).env, [`A=${filled}`])
    t.is(checkPlaceholders({ env: [`A=${text}`] }, context), isBasic)
  })
}

test('the driver options of a volume are filled in', t => {
  const driverOptions = { type: 'nfs', device: 'nas:/{{.Task.Slot}}' }
  const { mounts } = fillPlaceholders({ env: [], mounts: [{ type: 'volume', target: '/d', driverOptions }] }, context)
  t.deepEqual(mounts![0]!.driverOptions, { type: 'nfs', device: 'nas:/3' })
})

const env: string[] = []
for (const [spec, message] of [
  [{ env: ['A={{}}'] }, /^environment variable A: invalid template: missing value/],
  [{ env: ['A={{eq .Task.Slot 1}}'] }, /incompatible types for comparison: string and number/],
  [{ env: ['A={{if false}}{{secret "a"}}{{end}}'] }, /function "secret" not defined/],
  [{ env: ['A={{"\\u0000"}}'] }, /NUL is not allowed/],
  [{ env: [`A={{$a := "x"}}${'{{$a = print $a $a}}'.repeat(25)}`] }, /too much text/],
  [{ env, hostname: '{{.Service.Labels.none}}' }, /^hostname: .*field \.Service\.Labels\.none/],
  [{ env, mounts: [{ type: 'volume', source: 'a{{.Slot}}', target: '/d' }] },
    /^mount at \/d: .*field \.Slot; available fields: \.Service, \.Node, \.Task/],
  [{ env, mounts: [{ type: 'volume', target: '/e', labels: { a: '{{constructor}}' } }] }, /^mount at \/e: /],
] as const) {
  test(`refused: ${message.source}`, t =>
    void t.throws(() => fillPlaceholders(spec, context), { code: 'TM_USAGE', message }))
}
