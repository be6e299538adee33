import test from 'ava'
import { UsageError } from '../../base/errors.ts'
import fc from '../../base/fast-check.test-kit.ts'
import { parsePeer, parsePort, parseTarget, peerText, portText, targetText } from './syntax.ts'

test('selectors are parsed, and printed as they were written', t => {
  const selectors = {
    'service=db': { service: 'db' },
    'stack=shop,network=back,label=tier=web,label=pci': { stack: 'shop', network: 'back', labels: ['tier=web', 'pci'] },
    '"label=rule=Host(""a""), b"': { labels: ['rule=Host("a"), b'] },
    'cidr=10.0.0.0/8,except=10.1.0.0/16,except=10.2.0.1/32': { cidr: '10.0.0.0/8', except: ['10.1.0.0/16', '10.2.0.1/32'] },
    'cidr=::/0': { cidr: '::/0' },
    'stack=*': {},
  }
  for (const [text, selector] of Object.entries(selectors)) {
    t.deepEqual(parsePeer(text), selector)
    t.is(peerText(selector), text)
  }
  t.deepEqual(parsePeer('cidr=FD00:0::1'), { cidr: 'fd00::1/128' })
  t.deepEqual(parsePeer('stack=a, label=b'), { stack: 'a', labels: ['b'] })
  t.deepEqual([parsePeer('any'), parseTarget('any'), targetText({})], [null, {}, 'any'])
})

test('an invalid selector is refused with its cause', t => {
  const refusals = {
    '': /expected service=, stack=/, 'db': /such as service=db$/, 'srv=db': /unknown key "srv"/,
    '10.0.0.0/8': /use cidr=10\.0\.0\.0\/8$/, 'service=': /has no value/, 'service=a,': /expected service=/,
    'service=a,service=b': /one selector for each alternative/, 'service=a,any': /cannot be combined/,
    'service=web*': /without wildcards/, 'stack=.': /not a stack name/, 'label==x': /needs a key/, 'label=a"': /CSV/,
    'cidr=10.0.0.0/33': /not an address or a CIDR/, 'cidr=10.0.1.5/24': /use 10\.0\.1\.0\/24 for the subnet/,
    'cidr=::ffff:10.0.0.1': /IPv4-mapped/, 'except=10.0.0.0/8': /requires cidr/,
    'cidr=10.0.0.0/8,service=a': /cannot be combined/, 'cidr=10.0.0.0/8,except=11.0.0.0/16': /within 10\.0\.0\.0\/8/,
    'cidr=10.0.0.0/8,except=10.0.0.0/8': /smaller subnet/, 'cidr=::/0,except=10.0.0.0/8': /within ::\/0/,
  }
  for (const [text, message] of Object.entries(refusals)) {
    t.throws(() => parsePeer(text), { instanceOf: UsageError, message }, text)
  }
  t.throws(() => parseTarget('cidr=10.0.0.0/8'), { message: /only a peer can be a CIDR/ })
})

test('any text is refused, or parsed to a value that survives being printed', async t => {
  const words = fc.constantFrom('service=', 'stack=', 'label=', 'cidr=', 'except=', ',', '"', '*', 'a', '=', ' ', '10.0.0.0', '::',
    '/8', '/0', '80', '-', '/udp', 'any')
  const check = <T>(text: string, parse: (text: string) => T | null, print: (value: T) => string): void => {
    let value: T | null
    try {
      value = parse(text)
    } catch (error) {
      return void t.true(error instanceof UsageError, text)
    }
    if (value !== null) t.deepEqual(parse(print(value)), value, text)
  }
  for (const parts of await fc.sample(fc.array(words, { maxLength: 6 }), 3000)) {
    check(parts.join(''), parsePeer, peerText)
    check(parts.join(''), parsePort, portText)
  }
})

test('ports', t => {
  const texts = ['80', '53/UDP', '8000-8100/udp', '1-65535', 'udp', 'icmp'].map(text => portText(parsePort(text)!))
  t.deepEqual(texts, ['80/tcp', '53/udp', '8000-8100/udp', 'tcp', 'udp', 'icmp'])
  t.is(parsePort('any'), null)
  const refusals = { '0': /from 1 to 65535/, '65536': /from 1 to/, '90-80': /above the last/, '80/sctp': /expected PORT/,
    '8/icmp': /expected PORT/, '': /expected PORT/, '8080:80': /port of the task/, '80,443': /separately/ }
  for (const [text, message] of Object.entries(refusals)) {
    t.throws(() => parsePort(text), { instanceOf: UsageError, message }, text)
  }
})
