import test from 'ava'
import { shownSpec } from '../../../cluster/services/shown-spec.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { serviceInspection } from '../../docker/views/service.ts'
import { servicePretty } from './inspection.ts'

test('task options have the names that Docker gives them', t => {
  const spec = shownSpec(specOf('web', 1, { init: true, stopSignal: 'INT', capAdd: ['ALL'], hosts: ['db:::1'],
    dns: ['10.0.0.1'], containerLabels: { a: 'b' }, restartWindowMs: 1, maxReplicasPerNode: 2,
    placementPrefs: ['spread=node.labels.zone'] }))
  const service = { id: 'id', name: 'web', spec, previous: null, update: null, vips: [], networks: [] }
  t.like(serviceInspection(service), { Spec: { TaskTemplate: {
    ContainerSpec: { Init: true, StopSignal: 'INT', CapabilityAdd: ['ALL'], Hosts: ['::1 db'], Labels: { a: 'b' },
      DNSConfig: { Nameservers: ['10.0.0.1'] } },
    RestartPolicy: { Window: 1_000_000 },
    Placement: { MaxReplicas: 2, Preferences: [{ Spread: { SpreadDescriptor: 'node.labels.zone' } }] },
  } } })
  t.regex(servicePretty(service, 0), /\n Max Replicas Per Node:\t2\n[^]*\n Init:\ttrue\n/)
})
