// Trace describes every drop from the registry and suggests what to check.
import test from 'ava'
import { DROP_NAMES } from '../../../path/counters.ts'
import { DROP_REASONS, dropReason } from './drop-reasons.ts'

for (const name of DROP_NAMES) {
  test(`${name} in words`, t => {
    const { lookAt, text } = dropReason(name)
    t.is(text, DROP_REASONS[name].description)
    t.regex(lookAt({ sender: 'tapmesh inspect a', to: 'b', service: null, network: 'mynet' }), /^\S+ .+/)
    t.notRegex(lookAt({ sender: 'tapmesh inspect a', to: 'b', service: 'web', network: 'mynet' }), /\b[A-Z]{4,}\b/,
      'the command has no placeholder')
  })
}

test('a counter of a newer release is named', t => {
  t.is(dropReason('brand_new').text, 'counted as brand_new')
})
