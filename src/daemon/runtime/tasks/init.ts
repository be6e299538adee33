// --init: tini runs the command, forwards signals to it, and reaps orphaned processes.
import { hostProgram } from './rootfs.ts'

/** Where a container sees it, as in Docker. */
export const CONTAINER_INIT = '/sbin/docker-init'

/** The static build, which needs no library of the task's file system. @throws AbsentError */
export function initProgram(): string {
  return hostProgram('tini-static')
}

/** The words before a host command. tini is not process 1 there, so it registers as a subreaper. */
export function hostInitWords(): string[] {
  return [initProgram(), '-s', '--']
}
