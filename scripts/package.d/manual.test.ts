// The man pages cover the commands and the settings, and refer only to pages that exist.
import test from 'ava'
import { SETTINGS } from '../../src/daemon/common/config-schema.ts'
import { manPages } from './manual.ts'

const pages = await manPages()
const textOf = (path: string): string => pages.get(path)!.replaceAll(/\\f[BIR]/g, '').replaceAll('\\-', '-')

test('every page has the usual sections, and only the requests that the generator writes', t => {
  for (const [path, text] of pages) {
    t.regex(text, /^\.SH NAME\n\S+ \\- \S[^]*^\.SH SYNOPSIS$[^]*^\.SH DESCRIPTION\n\S[^]*^\.SH SEE ALSO$/m, path)
    t.notRegex(text, /^(?:'|\.(?!(?:TH|SH|SS|TP|PP|nf|fi|br|nh|ad)\b))|\P{ASCII}|\bundefined\b/mu, path)
  }
})

test('tapmesh(1) refers to every other page, and to none that is missing', t => {
  const named = [...textOf('man1/tapmesh.1').matchAll(/\b(tapmesh[\w.-]+)\((\d)\)/g)]
    .map(([, name, section]) => `man${section}/${name}.${section}`)
  t.deepEqual(new Set(['man1/tapmesh.1', ...named].sort()), new Set([...pages.keys()].sort()))
})

test('the man page of a group has the options and examples of its commands', t => {
  t.regex(textOf('man1/tapmesh-service.1'),
    /^\.SS tapmesh service create$[^]*^--replicas [^]*^ +tapmesh service create /m)
})

test('tapmesh.yaml(5) has every setting with its default', t => {
  const text = textOf('man5/tapmesh.yaml.5')
  t.deepEqual(SETTINGS.filter(({ name }) => !text.includes(`.TP\n${name}\n`)), [])
  t.regex(text, /^underlay\.port\n.+\n\.br\nValues: 1 to 65535\. Default: 4789\.$/m)
})
