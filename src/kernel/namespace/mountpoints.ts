// What is mounted where, as this process sees it.
import { readFileSync } from 'node:fs'

/**
 * Whether anything is mounted below this directory.
 * @param path absolute, without links
 */
export function hasMountsBelow(path: string): boolean {
  return mountpointsIn(readFileSync('/proc/self/mountinfo', 'utf8'))
    .some(point => point.startsWith(`${path.replace(/\/$/, '')}/`) && point !== path)
}

/** @param mountinfo the lines of /proc/PID/mountinfo, in which blanks and the like are escaped as \040: proc(5) */
export function mountpointsIn(mountinfo: string): string[] {
  return mountinfo.split('\n').filter(line => line !== '').map(line =>
    Buffer.from(line.split(' ')[4] ?? '').toString('latin1')
      .replaceAll(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8))))
    .map(point => Buffer.from(point, 'latin1').toString())
}

/** How many mounts are stacked at `path`, which has no symbolic links. It does not access any of them. */
export function mountCount(path: string): number {
  return mountpointsIn(readFileSync('/proc/self/mountinfo', 'utf8')).filter(point => point === path).length
}
