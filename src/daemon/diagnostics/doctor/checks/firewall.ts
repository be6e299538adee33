// Features that this host's firewalls and settings block, as `tapmesh status` reports them.
import type { ObstacleView } from '../../firewall/views.ts'
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'firewall'

export const firewall: Check = {
  ...described(NAME),
  run: async parts => {
    // arrival.ts reports the tunnel port.
    const obstacles = parts.status.obstacles.filter(({ hinders }) => hinders !== 'tunnels')
    // ufw and firewalld have one fix for both address families.
    const byFix = Map.groupBy(obstacles, ({ help, hinders }) => `${hinders} ${help.join('\n')}`)
    return findingsOf(NAME, parts, [...byFix.values()].map(group => ({
      text: `${EFFECTS[group[0]!.hinders]}: ${group.map(({ reason }) => reason).join('; ')}`,
      mend: group[0]!.help.join('\n'),
    })))
  },
}

const EFFECTS: Readonly<Record<ObstacleView['hinders'], string>> = {
  'way out': 'tasks cannot reach external networks',
  'published ports': 'published ports are unreachable',
  tunnels: 'tasks on other nodes cannot reach tasks on this node',
  cluster: 'other nodes cannot reach this node',
  'host access': 'an exposed network is unreachable',
  pods: 'pods cannot reach each other',
}
