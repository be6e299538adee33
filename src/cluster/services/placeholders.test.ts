import test from 'ava'
import { fillPlaceholders, fillTemplate } from './placeholders.ts'

const task = { env: [] }

test('known placeholders are filled in, and other braces are text', t => {
  const values = { '.Task.Slot': '3' }
  t.is(fillTemplate('a{{.Task.Slot}}-{{ .Task.Slot }}}} {{', values), 'a3-3}} {{')
  t.is(fillTemplate('{{a,\nb}}', values), '{{a,\nb}}')
  t.notThrows(() => fillPlaceholders({ env: ['A={{.Node.Hostname}}'], hostname: '{{.Service.Name}}' }))
})

for (const [spec, message] of [
  [{ env: ['A={{if eq .Task.Slot "1"}}x{{end}}'] },
    /^environment variable A: unknown placeholder {{if eq /],
  [{ ...task, hostname: '{{index .Service.Labels "k"}}' }, /^hostname: .*use one of {{\.Service\.ID}}/],
  [{ ...task, mounts: [{ type: 'volume', source: 'a{{.Slot}}', target: '/d' }] },
    /^mount at \/d: unknown placeholder {{\.Slot}}/],
  [{ ...task, mounts: [{ type: 'volume', target: '/e', labels: { a: '{{constructor}}' } }] }, /^mount at \/e: /],
] as const) {
  test(`refused: ${message.source}`, t => void t.throws(() => fillPlaceholders(spec), { code: 'TM_USAGE', message }))
}
