// What the daemon itself complains of, as `tapmesh status` has it.
import { damagedStates } from '../../storage/damaged-states.ts'
import type { StatusView } from '../../views.ts'
import { type Check, findingsOf } from '../check.ts'

const NAME = 'status'

export const status: Check = {
  name: NAME,
  about: 'the daemon has its address, its disk and its way out, and no fault was made on purpose',
  run: async parts => findingsOf(NAME, parts, [
    ...complaints(parts.status),
    ...damagedStates(parts.core.config.paths.state).map(path => ({
      text: `the daemon skipped invalid records of its state file, which its log names; the file is kept as ${path}`,
      mend: `rm ${path}   # after creating again what is missing` })),
  ]),
}

export function complaints({ faults = 0, lastCluster, metrics, networks = [], node, obstacles, underlay, unsaved, wayOut }: StatusView,
): { text: string; mend: string }[] {
  const isTold = obstacles.some(({ reason }) => reason === wayOut.reason)
  return [
    ...faults === 0 ? [] : [{ text: `${faults === 1 ? 'a fault was' : `${faults} faults were`} made on purpose: packets are lost or late`,
      mend: 'tapmesh fault rm --all   # after a look at: tapmesh fault ls' }],
    ...underlay.fault === null ? [] : [{ text: `the underlay waits for its address: ${underlay.fault}`,
      mend: `ip address add ADDRESS dev ${underlay.device}; or say another underlay.address in the configuration file` }],
    ...networks.flatMap(({ name, sealing }) => (sealing?.faults ?? []).filter(fault => fault.node === node).map(({ reason }) =>
      ({ text: `sealed network ${name}: ${reason}`, mend: 'let it reach a manager on the TCP port of the mesh; it asks every 5 s' }))),
    ...unsaved.map(({ error, path }) => ({ text: `what is to outlive the daemon is not saved: ${error}`,
      mend: `make room, or mend the disk: df ${path}` })),
    ...wayOut.state !== 'closed' || isTold ? [] : [{ text: `its tasks do not get out of the cluster: ${
      wayOut.reason ?? 'nobody knows why'}`, mend: 'tapmesh status tells when it is open again; it is tried every 10 s' }],
    ...typeof metrics?.fault !== 'string' ? [] : [{ text: `its metrics cannot be read on ${metrics.listen}: ${metrics.fault}`,
      mend: 'say another metrics.listen in the configuration file, then: systemctl restart tapmesh' }],
    ...lastCluster === null ? [] : [lastCluster.end === 'removed'
      ? { text: `${lastCluster.by ?? 'a manager'} has removed it from the cluster ${lastCluster.name}`, mend: lastCluster.again }
      : { text: `no manager has heard that it left the cluster ${lastCluster.name}: its certificate counts on`,
        mend: `tapmesh node rm -f ${lastCluster.nodeId}   # on a manager` }],
  ]
}
