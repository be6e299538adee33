// Which tasks served a series of requests, and whether the shares are even.
import type { Test } from 'tap'
import type { Lab } from '../harness/lab.ts'
import { curl } from '../harness/traffic.ts'

/** Tasks of the service under test. */
export const TASKS = 3

/** The values of one field in the responses of `tapmesh whoami`. */
export const fieldsOf = (text: string, name: string): string[] =>
  [...text.matchAll(new RegExp(`^${name}: (.+)$`, 'gm'))].map(([, value]) => value!)

/** The responses to `count` requests, in order. HTTP/1.0 opens a connection for each. */
export function responses(lab: Lab, where: string, target: string, count: number): Promise<string> {
  return curl(lab, where, '--http1.0', `http://${target}/?[1-${count}]`)
}

/** The host names that served `count` requests, in order. */
export async function hostnames(lab: Lab, where: string, target: string, count: number): Promise<string[]> {
  return fieldsOf(await responses(lab, where, target, count), 'Hostname')
}

export function checkEven(t: Test, names: readonly string[], what: string): void {
  const counts = [...Map.groupBy(names, name => name).values()].map(group => group.length)
  t.equal(counts.length, TASKS, `${what}: ${counts.join(', ')}`)
  t.ok(Math.max(...counts) - Math.min(...counts) <= 1, `${what}: ${counts.join(', ')}`)
}
