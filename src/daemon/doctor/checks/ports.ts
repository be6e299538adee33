// Published ports that a program of the host has.
import { heldPorts } from '../../../kernel/socket/port-holders.ts'
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'ports'

export const ports: Check = {
  ...described(NAME),
  run: async parts => {
    const { refused } = parts.ingress.ports
    // They are looked at every 10 seconds: a program may have ended since.
    const held = new Set(refused.size === 0 ? [] : heldPorts().map(({ port, protocol }) => `${port}/${protocol}`))
    return findingsOf(NAME, parts, [...refused].filter(([key]) => held.has(key)).map(([key, holder]) => ({
      text: `published port ${key} is in use by ${holder}: the service is unreachable on this node`,
      mend: stopText(holder),
    })))
  },
}

/** @param holder "nginx (pid 812)" */
export function stopText(holder: string): string {
  const pids = [...holder.matchAll(/\(pid (\d+)\)/g)].map(([, pid]) => pid)
  return pids.length === 0 ? 'stop that process, or publish another port'
    : `kill ${pids.join(' ')}   # or publish another port`
}
