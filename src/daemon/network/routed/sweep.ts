// Disconnects routed tasks that have no record, as after the loss of the state directory. Their routes and tables would
// otherwise capture the traffic of new tasks.
import { deleteLink, linkByName, setLink } from '../../../kernel/netlink/link.ts'
import { deleteRule, rules } from '../../../kernel/netlink/rule.ts'
import type { Needs } from '../parts.ts'
import { withHost } from './devices.ts'
import { tapOfVeth, vethOf } from './names.ts'
import { LOCAL_TASKS_RULE } from './routing.ts'
import { isRoutedTable } from '../host/names.ts'

/** Call it in the queue of changes. The veth pair stays, but down: doctor recognizes the namespace by it. */
export async function sweepRouted({ log, state }: Needs<'log' | 'state'>): Promise<void> {
  const known = new Set(state.tasks.list().filter(task => task.routed && task.endpoints.length > 0).map(vethOf))
  await withHost(async host => {
    for (const { family = 4, inputDevice: device, priority, table } of [...await rules(host), ...await rules(host, 6)]) {
      if (!isRoutedTable(table)) continue
      if (device === undefined) {
        if (known.size === 0) await deleteRule(host, { ...LOCAL_TASKS_RULE, family })
      } else if (!known.has(device)) {
        if (await linkByName(host, device) !== null) await setLink(host, device, { up: false })
        await deleteLink(host, tapOfVeth(device))
        await deleteRule(host, { family, priority, table, inputDevice: device })
        if (family === 4) log.warn({ device }, 'disconnected a routed container that has no task')
      }
    }
  })
}
