import test from 'ava'
import { withoutSourceLinks } from './source-links.ts'

const convert = markdown => withoutSourceLinks('manual/page.md', markdown, path => path === 'manual/other.md')

test('a link to a file that the package lacks becomes text that names the file once', t => {
  t.is(convert('See [`src/a.ts`](../src/a.ts) and the [two\ntests](../tests/README.md#sets).'),
    'See `src/a.ts` and the two\ntests (`tests/README.md` in the source).')
})

test('links within the package, anchors, URLs and code stay', t => {
  const page = '[a](other.md#b) [c](#d) [e](https://example.com/f) `g[0](h)`\n```js\nlist[0](i)\n```\n'
  t.is(convert(page), page)
})
