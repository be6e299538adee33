import test from 'ava'
import { withNewSettings } from './tunnel-settings.ts'

const settings = plane => ({ config: { plane, underlay: { port: 4789 } }, offload: { tcp: true }, uring: {} })

test('a setting that an upgrade adds is no change, but another value is', t => {
  const wanted = settings({ workers: 1, flowCache: true })
  t.deepEqual(withNewSettings(settings({ workers: 1 }), wanted), wanted)
  t.deepEqual(withNewSettings(settings({ workers: 2 }), wanted), settings({ workers: 2, flowCache: true }))
})
