// What the egress tests share: addresses outside the cluster, and pings to them.
import type { Lab } from '../harness/lab.ts'
import { ONE_REPLY, ping } from '../harness/traffic.ts'

export const NODE = 'node1'
export const INET = '198.51.100.8'

/** @param options of ping(8) */
export async function isEchoed(lab: Lab, where: string, target: string, ...options: string[]): Promise<boolean> {
  return (await ping(lab, where, target, ...ONE_REPLY, ...options)).received === 1
}

/** Whether a ping gets no reply for a second. */
export async function isSilent(lab: Lab, where: string, target: string, ...options: string[]): Promise<boolean> {
  return (await ping(lab, where, target, '-c1', '-W1', ...options)).received === 0
}
