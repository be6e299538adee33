// docs/reference/metrics.md, from the metric families of a node that has one of everything.
import { familiesOf, type Observed } from '../../src/api/metrics/families.ts'
import { code, page, table } from './markdown.ts'

/** Only what produces a sample, and so reveals a family's labels. Counters have their own page. */
const OBSERVED = {
  status: {
    counters: {}, drops: { malformed: 0 }, obstacles: [], unsaved: [], plane: {}, underlay: {},
    cluster: { counters: {}, certificate: {}, latency: {} },
  },
  links: [{}], tasks: [], flows: {}, peers: [{ tunnel: {} }], nodes: [{}], services: [{}], connections: [{}],
  stats: [{ cpu: {}, throttling: {}, memory: {}, limits: {}, blockDevices: [{}], interfaces: { eth0: {} } }],
  floating: [{}], process: {}, tables: { flows: {} },
} as unknown as Observed

/** The help of this family goes on to list every reason. */
const DROPS = 'tapmesh_dropped_frames_total'

export function metricsPage(): string {
  return page('Metrics', 'src/api/metrics/families.ts', [
    'Each daemon serves these metrics in the Prometheus text format at `GET /v1/metrics` of its API, and on the\n'
      + '[`metrics.listen`](settings.md#metrics) address. Every [counter](counters.md) is also a metric.',
    table(['Metric', 'Type', 'Labels', 'Description'], familiesOf(OBSERVED).map(({ name, type, help, samples }) => [
      code(name), type, [...new Set(samples.flatMap(([labels]) => Object.keys(labels)))].map(code).join(', '),
      name === DROPS ? `${help.split(/\.(?: |$)/)[0]}. See [drop reasons](drop-reasons.md).` : help,
    ])),
  ])
}
