// docs/reference/limits.md, from the registry in limits/.
import { API_LIMITS } from './limits/api.ts'
import { CLUSTER_LIMITS } from './limits/cluster.ts'
import { DATA_PLANE_LIMITS } from './limits/data-plane.ts'
import { DNS_LIMITS } from './limits/dns.ts'
import { HOST_LIMITS } from './limits/host.ts'
import { SERVICES_LIMITS } from './limits/services.ts'
import { TASKS_LIMITS } from './limits/tasks.ts'
import { TESTED_SIZES } from './limits/tested-sizes.ts'
import { page, table } from './markdown.ts'

const SECTIONS = {
  'Node': HOST_LIMITS,
  'Data plane': DATA_PLANE_LIMITS,
  'Cluster': CLUSTER_LIMITS,
  'Services, stacks and secrets': SERVICES_LIMITS,
  'Tasks, volumes and images': TASKS_LIMITS,
  'DNS': DNS_LIMITS,
  'API and diagnostics': API_LIMITS,
}

export function limitsPage(): string {
  return page('Limits', 'scripts/reference.d/limits/', [
    ...TESTED_SIZES,
    'The rest of this page lists the limits that the code enforces. "Error" means that the command fails and\n'
      + 'reports the cause. See also [settings](settings.md), [counters](counters.md) and '
      + '[drop reasons](drop-reasons.md).',
    ...Object.entries(SECTIONS).flatMap(([title, limits]) =>
      [`## ${title}`, table(['Limit', 'Value', 'Beyond the limit'], limits)]),
  ])
}
