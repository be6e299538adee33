// The problems that the daemon itself reports in `tapmesh status`.
import { plural } from '../../../../base/text.ts'
import { damagedStates } from '../../../store/damaged-states.ts'
import type { StatusView } from '../../status/views.ts'
import { type Check, described, findingsOf, type Problem, settingText } from '../check.ts'

const NAME = 'status'

export const status: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts, [
    ...complaints(parts.status),
    ...damagedStates(parts.config.paths.state).map((path): Problem => ({ severity: 'warning',
      text: `the daemon skipped invalid records in its state (see the log); they are saved in ${path}`,
      mend: `rm ${path}   # after recreating the missing objects` })),
  ]),
}

const warning = (problem: Problem): Problem => ({ ...problem, severity: 'warning' })

export function complaints({ cluster, faults = 0, lastCluster, metrics, networks = [], node, obstacles, underlay, unsaved,
  wayOut }: StatusView): Problem[] {
  const isTold = obstacles.some(({ reason }) => reason === wayOut.reason)
  return [
    ...faults === 0 ? [] : [warning({ text: `${plural(faults, 'injected fault')} may drop or delay packets`,
      mend: 'tapmesh fault rm --all   # to list them first: tapmesh fault ls' })],
    ...underlay.fault === null ? [] : [{ text: `the underlay address is unavailable: ${underlay.fault}`,
      mend: `restore the address, or ${settingText('underlay.address')}` }],
    // Each is a cause, a semicolon and the fix.
    ...(cluster?.addressFaults ?? []).map(fault => ({ text: fault.split('; ')[0]!, mend: fault.replace(/^.*?; /, '') })),
    ...networks.flatMap(({ name, sealing }) => (sealing?.faults ?? []).filter(fault => fault.node === node).map(({ reason }) =>
      ({ text: `encrypted network ${name}: ${reason}`,
        mend: 'allow TCP from this node to the gossip port of a manager; the node retries every 5 s' }))),
    ...unsaved.map(({ error, path }) => ({ text: `the daemon cannot save its state: ${error}`
      + (cluster == null ? '' : '; meanwhile no new slot of a service with --on-node-loss wait starts on another node'),
      mend: `df ${path}   # free disk space, or repair the file system` })),
    ...wayOut.state !== 'closed' || isTold ? [] : [{ text: `tasks cannot reach external networks: ${
      wayOut.reason ?? 'unknown cause'}`,
    mend: 'tapmesh status   # shows the egress state; setup is retried every 10 s' }],
    ...wayOut.ipv6?.state !== 'closed' || obstacles.some(({ reason }) => reason === wayOut.ipv6?.reason) ? []
      : [warning({ text: `tasks cannot reach external networks over IPv6: ${wayOut.ipv6.reason ?? 'unknown cause'}`,
        mend: 'tapmesh status   # shows the egress state; setup is retried every 10 s' })],
    ...typeof metrics?.fault !== 'string' ? [] : [warning({
      text: `cannot serve metrics on ${metrics.listen}: ${metrics.fault}`,
      mend: 'change metrics.listen in the configuration file, then run: systemctl reload tapmesh' })],
    ...lastCluster === null ? [] : [lastCluster.end === 'removed'
      ? { text: `${lastCluster.by ?? 'a manager'} removed this node from cluster ${lastCluster.name}`,
        mend: lastCluster.again }
      : warning({
        text: `this node left cluster ${lastCluster.name} without reaching a manager: its certificate is still valid`,
        mend: `tapmesh node rm -f ${lastCluster.nodeId}   # on a manager, unless this host is a clone of a node that stays` })],
  ]
}
