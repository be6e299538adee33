// What a node's kernel and disk hold of tasks, to be compared: before and after.
import { isDeepStrictEqual } from 'node:util'
import type { Lab } from './lab.ts'
import { DEADLINE_MS, until } from './wait.ts'

export type KernelState = Readonly<Record<
  'processes' | 'namespaces' | 'devices' | 'mounts' | 'groups' | 'kept', readonly string[]
>>

const SEPARATOR = '--- next part'
/** This listing, the host's first process, the firewall commands that a daemon runs at any time, and the copier's trigger. */
const IGNORED = /ps -eo|bash -euc|sleep infinity|<defunct>|bin\/(nft|iptables\S*) -|read -r _ tapmesh-trigger$/
/** The log copier is a shell until the first output of any task. */
const WAITING_COPIER = /^\/bin\/sh -c .* tapmesh-logs .*/
/** A child of the daemon has the same command line between fork and exec. */
const DAEMON = /main\.[jt]s daemon/
const PARTS = [
  'ps -eo pid=,args=',
  'ip netns; ls /run/netns 2>/dev/null || true',
  'ls /sys/class/net',
  // Mounts before the node's own /run belong to the machine. `ip netns` makes /run/netns a mount point for good.
  String.raw`cut -d" " -f5 /proc/self/mountinfo | tac | sed "/^\/run$/q" | grep -vx /run/netns`,
  // The parent group of all tasks stays, like the systemd unit.
  `for groups in $(awk '$3 ~ /^cgroup/ { print $2 }' /proc/self/mounts | sort -u); do
    find "$groups/tapmesh.slice" -mindepth 1 -type d ! -name tapmesh-tasks.service 2>/dev/null || true; done`,
  'ls /var/lib/tapmesh/tasks 2>/dev/null || true',
  'ps -eo pid=,args=',
]

/** Command lines of processes, namespaces, devices, mounts, control groups and task directories. */
export async function kernelState(lab: Lab, node: string): Promise<KernelState> {
  const output = await lab.sh(node, PARTS.join(`\necho '${SEPARATOR}'\n`))
  const [first = [], namespaces = [], devices = [], mounts = [], groups = [], kept = [], last = []] = output
    .split(new RegExp(`^${SEPARATOR}$`, 'm')).map(part => part.split('\n').filter(line => line !== ''))
  // Listing twice leaves out short-lived commands of the daemon. The pid is dropped, because a restart changes it.
  const processes = first.filter(line => last.includes(line)).map(line => line.replace(/^ *\d+ /, ''))
    .map(args => args.replace(WAITING_COPIER, 'tapmesh-logs'))
    .filter((args, n, all) => !IGNORED.test(args) && !(DAEMON.test(args) && all.indexOf(args) < n)).toSorted()
  return { processes, namespaces, devices, mounts, groups, kept }
}

/** Waits until the state equals `expected`. @returns the last state, also after the deadline, for the diff */
export async function awaitKernelState(lab: Lab, node: string, expected: KernelState): Promise<KernelState> {
  const endMs = performance.now() + DEADLINE_MS
  return until(`the kernel state of ${node} is restored`, async () => {
    const state = await kernelState(lab, node)
    return (isDeepStrictEqual(state, expected) || performance.now() > endMs) && state
  }, 2 * DEADLINE_MS)
}
