// The rules for documents and user-visible text, applied to the tree and to examples.
import test from 'ava'
import { filesIn, read } from './files.ts'
import { brokenLinks, brokenMentions } from './links.ts'
import { reportTerms, termsIn } from './terms.ts'

// The examples below mention pages that do not exist.
const tree = new Map(filesIn().filter(path => !import.meta.filename.endsWith(`/${path}`))
  .map(path => [path, read(path)]))

test('documents, user-visible strings, comments and test titles use standard terms', t => {
  t.deepEqual(reportTerms(), [])
})

test('every relative link and anchor resolves', t => {
  t.deepEqual(brokenLinks(tree), [])
})

test('every mentioned path below docs/ exists', t => {
  t.deepEqual(brokenMentions(tree), [])
})

test('the index links to every page of the manual, and to the course instead of its chapters', t => {
  const index = tree.get('docs/README.md')!
  const pages = [...tree.keys()].flatMap(path => /^docs\/(?!README|course\/(?!README))(.*\.md)$/.exec(path)?.[1] ?? [])
  t.true(pages.includes('how-to/install.md'))
  t.deepEqual(pages.filter(page => !index.includes(`](${page})`)), [])
})

const examples: [name: string, path: string, text: string, terms: string[]][] = [
  ['prose', 'a.md', 'Sealed frames take the way\nout.', ['Sealed', 'way\nout']],
  ['a code block', 'a.md', '```\n64 octets from a\n```', ['octets']],
  ['a translation', 'a.zh-CN.md', '64 octets', []],
  ['released names', 'a.md', '`mend`, wayOut, octets.in, not_sealed, --seal-ingress, OCTETS, {"sealing": 1}', []],
  ['a user and a hop', 'a.md', '--user nobody; to-task, dropped, answered', []],
  ['a verdict', 'a.md', 'answered  a reply came back', []],
  ['ordinary uses', 'a.md', 'Look up the rest the same way, 5 s apart. It begins with a DNS answer.', []],
  ['dialect uses', 'a.md', 'Look at the way to it; say a name', ['way', 'say', 'Look']],
  ['a string', 'src/a.ts', "fail('nobody is there')", ['nobody']],
  ['a template', 'src/a.ts', 'fail(`${octets} octets in ${f(`a train`)} are folded`)', ['octets', 'folded', 'train']],
  ['identifiers and keys', 'src/a.ts', "const octets = of('octets')", []],
  ['comments', 'src/a.ts', '// two octets\n/** A train. */\nf() // it says\n/**\n * The way\n * out.\n */',
    ['octets', 'train', 'says', 'way\nout']],
  ['a comment in JSX', 'src/a.tsx', 'const a = <p>{/* two octets */}</p>', ['octets']],
  ['an ordinary phrase across comment lines', 'src/a.ts', '// the same\n  // way', []],
  ['names in a comment', 'src/a.ts', '/** `look` and `a folder`, begin(), lengthOctets. @param octets bytes */', []],
  ['a file older than the linter', 'src/wire/vxlan.test.ts', "// two octets\ntest('it says', f)", []],
  ['a JavaScript bundle', 'scripts/package.d/bundle/a.ts', '// a bundle of octets', ['octets']],
  ['rewritten code', 'src/api/cli/trace/story.ts', '// two octets\nconst isThought = lengthOctets + GATHERED_MAX',
    ['octets', 'story', 'thought', 'gathered']],
  ['SQL', 'src/a.ts', "run('SELECT octets FROM rows')", []],
  ['a JSON value', 'src/a.ts', "f('way out', 'no way out')", ['way out']],
  ['ARP as in tcpdump', 'a.md', 'who-has 10.0.1.9 tell 10.0.1.8', []],
  ['test data', 'src/a.test.ts', "f('two octets', /a/.test('a folder'))", []],
  ['test titles', 'src/a.test.ts', "test('it says', f)\nlab.test(`${octets} in a train`, f)\nnetnsTest('mend', f)",
    ['says', 'train', 'mend']],
  ['JSX', 'src/a.tsx', "const a = <p title={octets}>It's sealed</p>", ['sealed']],
  ['a script', 'scripts/a', '#!/bin/sh\n# it\'s sealed\nsay "$octets in a folder"\ncat <<END\nmend it\nEND\n',
    ['folder', 'mend']],
  ['a unit file', 'packaging/a.service', '# sealed\nDescription=the way out', ['way out']],
]
for (const [name, path, text, terms] of examples) {
  test(`terms: ${name}`, t => t.deepEqual(termsIn(path, text).map(({ term }) => term), terms))
}

test('links: missing files and anchors are found', t => {
  const pages = new Map([
    ['docs/a.md', '# The `a` page\n## Twice\n## Twice\n```\n# comment\n[x](code.md)\n```\n[x](#twice-1) [x](#comment)'],
    ['b.md', '[x](docs/a.md#the-a-page) [x](docs) [x](https://example.com/docs/c) [`x`](c.md) ![x](docs/a.md#b)'],
    ['c.ts', '// See docs/a.md, docs/a.md#twice and docs/gone.md.'],
  ])
  t.deepEqual(brokenLinks(pages), ['docs/a.md: #comment', 'b.md: c.md', 'b.md: docs/a.md#b'])
  t.deepEqual(brokenMentions(pages), ['b.md: docs/a.md#b', 'c.ts: docs/gone.md'])
})
