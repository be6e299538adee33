import test from 'ava'
import { parseConfig } from '../../daemon/common/config.ts'
import { realtimePercentOf, tunnelConfigOf, withNewSettings } from './tunnel-settings.ts'

const settings = plane => ({ config: { plane, underlay: { port: 4789 } }, offload: { tcp: true }, uring: {} })

test('a setting that an upgrade adds is no change, but another value is', t => {
  const wanted = settings({ workers: 1, flowCache: true })
  t.deepEqual(withNewSettings(settings({ workers: 1 }), wanted), wanted)
  t.deepEqual(withNewSettings(settings({ workers: 2 }), wanted), settings({ workers: 2, flowCache: true }))
})

test('the default real-time budget is saved as 0.2.0 saves its settings, and another one is a change', t => {
  const [usual, other] = ['{}', 'plane: { realtimePercent: 0 }']
    .map(text => ({ config: tunnelConfigOf(parseConfig(text, 'x.yaml')) }))
  t.false('realtimePercent' in usual.config.plane)
  t.deepEqual([realtimePercentOf(usual.config), realtimePercentOf(other.config)], [50, 0])
  t.notDeepEqual(withNewSettings(usual, other), other)
})

test('plane.queueing is saved only when it is off, and a change prevents resuming', t => {
  const [on, off] = ['{}', 'plane: {queueing: false}'].map(text => ({ config: tunnelConfigOf(parseConfig(text, 'x.yaml')) }))
  t.false('queueing' in on.config.plane)
  t.notDeepEqual(withNewSettings(on, off), off)
  t.notDeepEqual(withNewSettings(off, on), on)
})
