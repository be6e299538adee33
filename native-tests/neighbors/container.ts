// The container that Docker and podman run beside tapmesh: an echo server on a dual-stack bridge, with a published port.
import { type Path, withPort } from './echo.ts'
import { addressesOf, INTERNET } from './workload.ts'

const PORT = 8081

export const CONTAINER = 'box'
export const PUBLISH = ['--publish', `${PORT}:80`]
export const SERVER = ['/bin/busybox', 'nc', '-ll', '-p', '80', '-e', '/bin/busybox', 'cat']
export const INSPECT_PID = ['inspect', '--format', '{{.State.Pid}}', CONTAINER]

export function containerPaths(node: string, pid: string): Path[] {
  return [{ from: node, pid, to: INTERNET }, { from: 'client', to: withPort(PORT, ...addressesOf(node)) }]
}
