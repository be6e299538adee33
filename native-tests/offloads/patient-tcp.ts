// For tests that count segments: a short stall of the machine must not cause a retransmission.
import type { Lab } from '../harness/lab.ts'

/** Turns off tail loss probes, and raises the retransmission timeout for the lower half of 10.0.1.0/24. */
export async function makeTcpPatient(lab: Lab, where: string, device = 'eth0'): Promise<void> {
  await lab.sh(where, `sysctl -qw net.ipv4.tcp_early_retrans=0; ip route add 10.0.1.0/25 dev ${device} rto_min 5s`)
}
