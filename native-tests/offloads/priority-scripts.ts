// Shell scripts for the tests of the packet workers' priority, in the lab and in guests.

/** Prints "POLICY STATE" for each packet worker of the daemon, the threads with a nice value: "fifo S" if it is idle. */
export const WORKER_POLICIES = `cat /proc/$(cat /run/tapmesh/tapmesh.pid)/task/*/stat 2>/dev/null |
  awk '$19 != 0 { print ($41 == 1 ? "fifo" : "other"), $3 }'`

/** Prints its own policy, and whether either system call grants it real-time scheduling. */
export const TRY_REALTIME = `awk '{ print "policy", $41 }' /proc/self/stat
  chrt --fifo 1 true 2>/dev/null && echo granted || echo refused
  chrt --deadline --sched-runtime 100000 --sched-period 10000000 0 true 2>/dev/null && echo granted || echo refused`

export const REALTIME_REFUSED = 'policy 0\nrefused\nrefused'

/** Sends small UDP datagrams from two processes for as long as it runs. */
export function floodScript(address: string): string {
  return `exec perl -MSocket -e 'socket(S, AF_INET, SOCK_DGRAM, 0); $to = sockaddr_in(9, inet_aton("${address}"));
    fork; send(S, "x", 0, $to) while 1'`
}
