// Seeded fuzzing of the parsers for stack files, environment files and templates. Every input gives a result, or an
// error in which each problem is one line with file and line. Any other exception fails the test.
import test, { type ExecutionContext } from 'ava'
import { stringify } from 'yaml'
import { UsageError } from '../../../../base/errors.ts'
import { sized } from '../../../../base/sizes.test-kit.ts'
import { fillPlaceholders } from '../../../../cluster/services/spec/placeholders.ts'
import { sampleContext } from '../../../../cluster/services/spec/template-context.ts'
import { parseEnvFile } from '../../../values/env-file.ts'
import { compileTemplate } from '../../template/template.ts'
import { planStack } from './plan.ts'
import { parseStack } from './read.ts'

const SEED = Number(process.env['FUZZ_SEED'] ?? 1)
const INPUTS = Number(process.env['FUZZ_INPUTS'] ?? sized(200, 1000))

const STACK = `version: "3.8"
x-base: &base
  image: site:\${TAG:-1}
  deploy: {replicas: 2, resources: {limits: {cpus: "0.5", memory: 64M}}, update_config: {delay: 10s}}
services:
  web:
    <<: *base
    command: serve --name 'a b'
    ports: ["8080:80", "53:53/udp", {target: 1, published: 2, mode: host}]
    environment:
      - A=b
    networks: {front: {aliases: [www]}}
    volumes: ["data:/data:ro", {type: tmpfs, target: /t, tmpfs: {size: 1m}}]
    tmpfs: /run:size=1m
    secrets: [{source: key, uid: "1", mode: 0440}]
    healthcheck: {test: [CMD, "true"], interval: 5s}
    ulimits: {nofile: {soft: 1, hard: 2}}
    labels:
      note: |
        two
        lines
networks: {front: {driver_opts: {encrypted: ""}, ipam: {config: [{subnet: 10.1.0.0/24}]}}}
volumes: {data: }
secrets: {key: {external: true}}
`
const YAML_PIECES = [
  '', '~', '[]', '{}', '""', '-1', '1e999', '99999999999999999999', 'true', '*base', '*nope', '&base ', '<<', '<<: ',
  '? ', '- ', ': ', '[', ']', '{', '}', ',', '"', '\'', '\\', '#', '|', '>-', '!!binary ', '!x ', '\n', '\n  ',
  '\n---\n', '\n...\n', '%YAML 1.1\n', '\t', '\u00a0', '\0', '\x1f', '\x18', '\x02', '$', '${', '${A:?}',
  '$constructor', 'constructor', '__proto__', 'toString', 'env_file', 'configs', 'file', '"a\\nb"', '"\\0"', '{{',
  '[[1]]', '[~]', '{a: ~}',
]
const ENV = '# note\nA=b c\n\nTAG\nB="x"=y\n'
const ENV_PIECES = [
  '', '=', ' ', '\n', '\r', '\0', '#', 'export ', '\ufeff', '\u00a0', '\u2028', 'constructor', '\u00f6',
]
const TEMPLATES = [
  '{{range $i, $p := .Ports}}{{if eq $i 0}}{{pad $p.Name 1 2}}{{else}}{{index $.Ports 0}}{{end}}{{end}}',
  '{{truncate .Name 3 | printf "%-5s" | upper}} {{(index .Ports 1).Name}} {{json .Labels}}'
    + ' {{join (split .Name "e") .Name}}',
]
const TEMPLATE_PIECES = [
  '', '{{', '}}', '-', '(', ')', '|', '"', '`', '\n', '.', '$', ' .Labels.none ', '.Labels.none', 'nil', '.Ports',
  '.Labels', '-1', 'len', 'index', 'lt', 'with', 'end', 'else', ':=', '/*', 'constructor', '.__proto__', '1e9',
]

/** Copies of `sample` in which a few words or marks are replaced, or pieces are inserted. */
function* mutants(sample: string, pieces: readonly string[]): Generator<string> {
  let state = SEED
  const below = (limit: number): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor(state / 2 ** 32 * limit)
  }
  const words = sample.match(/"[^"]*"|\{[^{}]*\}(?!\})|[\w.$]+|\s+|[^]/g)!
  for (let n = 0; n < INPUTS; n++) {
    const mutant = [...words]
    for (let edits = 1 + below(3); edits > 0; edits--) {
      const from = below(3) === 0 ? words : pieces
      mutant.splice(below(mutant.length), below(4) === 0 ? 0 : 1, from[below(from.length)]!)
    }
    yield mutant.join('')
  }
}

function check(t: ExecutionContext, inputs: Iterable<string>, line: RegExp, read: (input: string) => unknown): void {
  const counts = { accepted: 0, refused: 0 }
  for (const input of inputs) {
    try {
      read(input)
      counts.accepted++
    } catch (error) {
      counts.refused++
      if (error instanceof UsageError && error.message.split('\n').every(one => line.test(one))) continue
      t.fail(`${JSON.stringify(input)}\n${(error as Error).stack}`)
    }
  }
  t.true(Math.min(counts.accepted, counts.refused) > INPUTS / 50, JSON.stringify(counts))
}

test('stack files, alone and over another file', t => {
  const source = (text: string) => ({ path: 's.yml', bytes: Buffer.from(text) })
  let count = 0
  check(t, mutants(STACK, YAML_PIECES), /^s\.yml:[1-9]\d*: ./, input => {
    const read = parseStack([...count++ % 4 === 0 ? [source(STACK)] : [], source(input)], '/nonexistent', {})
    stringify(read.stack)
    planStack('shop', read)
  })
})

for (const encoding of ['utf8', 'latin1'] as const) {
  test(`environment files in ${encoding}`, t => check(t, mutants(ENV, ENV_PIECES), /^env:[1-9]\d*: \S/, input => {
    for (const entry of parseEnvFile(Buffer.from(input, encoding), 'env', { TAG: '1' })) {
      if (!/^[^\s=\0]+=[^\n\0\ufffd]*$/.test(entry)) throw new Error(`a malformed entry: ${entry}`)
    }
  }))
}

for (const [n, template] of TEMPLATES.entries()) {
  const data = { Name: 'web', Labels: { a: 'b' }, Ports: [{ Name: 'http' }, { Name: null }] }
  test(`--format template ${n + 1}`, t =>
    check(t, mutants(template, TEMPLATE_PIECES), /^--format/, input => compileTemplate(input)(data)))
}

test('placeholders of services', t => {
  const inputs = mutants('x{{ .Task.Slot }}-{{if eq .Task.Slot "1"}}{{index .Service.Labels "a"}}{{end}} y', TEMPLATE_PIECES)
  check(t, inputs, /^environment variable A: invalid template: \S/,
    input => fillPlaceholders({ env: [`A=${input}`] }, sampleContext('web', { a: 'b' })))
})
