// The reading guide and the course name functions beside links to their files. Each name must be declared there.
import { posix } from 'node:path'
import test from 'ava'
import { filesIn, read, ROOT } from './files.ts'

/** `name()`, `Class`, `Class.method()` and `SOME_CONSTANT`. */
const NAME = /`(?:([A-Z][a-z]\w*)(?:\.(#?\w+)\(\))?|(#?\w+)\(\)|([A-Z]+_[A-Z_]+))`/g

function declares(source: string, name: string): boolean {
  const topLevel = String.raw`^(?:export )?(?:async )?(?:function|class|const|type|interface) ${name}\b`
  const member = String.raw`^  (?:async )?${name}\(.*(?:[{,(]|: \S+)$`
  return new RegExp(`${topLevel}|${member}`, 'm').test(source)
}

/** The names that no file declares which their paragraph, list item or table row links to. */
function unknownNames(page: string, markdown: string, textOf: (path: string) => string): string[] {
  return markdown.replaceAll(/^```[^]*?^```/gm, '').split(/\n(?=\n|- |\d+\. |\|)/).flatMap(passage => {
    const sources = [...passage.matchAll(/\]\(([^)#]+\.ts)\)/g)]
      .map(([, target]) => textOf(posix.join(posix.dirname(page), target!)))
    if (sources.length === 0) return []
    return [...passage.matchAll(NAME)]
      .flatMap(([, ...names]) => names.filter(name => name !== undefined))
      .filter(name => !sources.some(source => declares(source, name)))
      .map(name => `${page}: ${name}`)
  })
}

const GUIDE = 'src/overlay/README.md'
const chapters = filesIn(posix.join(ROOT, 'docs/course')).filter(path => /\/\d[^/]*\.md$/.test(path))

test('names are declared in the files that are linked beside them', t => {
  t.deepEqual([GUIDE, ...chapters].flatMap(page => unknownNames(page, read(page), read)), [])
})

test('a name that is only called, or declared in a file of another item, is found', t => {
  const files: Record<string, string> = {
    'src/a.ts': 'export function one(): void {\n  two(1)\n}\nexport class Box {\n  #open(): void {\n  }\n}',
    'src/b.ts': 'const TWO_MAX = 2\nfunction two(): void {}',
  }
  const page =
    '1. [a](a.ts): `one()`, `Box.#open()`,\n   `Box.close()`, `two()`\n2. [b](b.ts): `two()`, `TWO_MAX`, `Box`'
  t.deepEqual(unknownNames('src/x.md', page, path => files[path]!), ['src/x.md: close', 'src/x.md: two',
    'src/x.md: Box'])
})
