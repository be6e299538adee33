// What firewalls and settings of this host keep from working, as `tapmesh status` says it.
import type { ObstacleView } from '../../firewall/views.ts'
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'firewall'

export const firewall: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts, parts.status.obstacles
    .filter(({ hinders }) => hinders !== 'tunnels') // arrival.ts sees what becomes of frames
    .map(({ help, hinders, reason }) => ({ text: `${EFFECTS[hinders]}: ${reason}`, mend: help.join('\n') }))),
}

const EFFECTS: Readonly<Record<ObstacleView['hinders'], string>> = {
  'way out': 'tasks cannot reach external networks',
  'published ports': 'published ports are unreachable',
  tunnels: 'tasks on other nodes cannot reach tasks on this node',
  cluster: 'other nodes cannot reach this node',
  'host access': 'an exposed network is unreachable',
  pods: 'pods cannot reach each other',
}
