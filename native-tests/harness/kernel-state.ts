// What a node's kernel and disk hold of tasks, to be compared: before and after.
import type { Lab } from './lab.ts'

export type KernelState = Readonly<Record<
  'processes' | 'namespaces' | 'devices' | 'mounts' | 'groups' | 'kept', readonly string[]
>>

/** Processes with their words, namespaces, devices, mounts, control groups, folders. */
export async function kernelState(lab: Lab, node: string): Promise<KernelState> {
  const lines = async (script: string) =>
    (await lab.sh(node, script)).split('\n').filter(line => line !== '')
  return {
    // By their words: a daemon that was started anew has another number, and is the same.
    processes: (await lines('ps -eo args'))
      .filter(args => !/ps -eo|bash -euc|sleep infinity|<defunct>/.test(args)).toSorted(),
    namespaces: await lines('ip netns; ls /run/netns'),
    devices: await lines('ls /sys/class/net'),
    // From the node's own /run on; those before are the machine's. /run/netns itself becomes
    // a mount point with the first name, as `ip netns` has it.
    mounts: await lines('cut -d" " -f5 /proc/self/mountinfo | tac | sed "/^\\/run$/q" '
      + '| grep -vx /run/netns'),
    // The group that holds those of all tasks stays, as systemd's unit does.
    groups: await lines(`for groups in $(awk '$3 ~ /^cgroup/ { print $2 }' /proc/self/mounts | sort -u); do
      find "$groups/tapmesh.slice" -mindepth 1 -type d ! -name tapmesh-tasks.service \
        2>/dev/null || true; done`),
    kept: await lines('ls /var/lib/tapmesh/tasks 2>/dev/null || true'),
  }
}
