// A task of this node as `docker inspect` shows a container. The CLI's `inspect` uses these fields in templates.
import { HOST_NETWORK, HOST_NETWORK_ID } from '../../../cluster/networks/host-network.ts'
import type { TaskView } from '../../client.ts'
import { isRunning, statusOf } from '../../values/task-status.ts'

/** How Go formats a time that is not set. */
const NO_TIME = '0001-01-01T00:00:00Z'

export function containerState(task: TaskView) {
  const { health } = task
  const status = statusOf(task)
  return {
    Status: status, Running: isRunning(task), Paused: status === 'paused', Restarting: status === 'restarting',
    OOMKilled: task.oomKilled, Dead: false, Pid: task.pid ?? 0, ExitCode: task.exitCode ?? 0, Error: task.error ?? '',
    StartedAt: task.startedAt ?? NO_TIME, FinishedAt: task.finishedAt ?? NO_TIME,
    // The view has only the output of the last check, without its times.
    Health: health && { Status: health.status, FailingStreak: health.failures, Log: health.output === '' ? []
      : [{ ExitCode: health.status === 'healthy' && health.failures === 0 ? 0 : 1, Output: health.output }] },
  }
}

export function containerConfig({ hostname, image, labels, stdin, tty, user }: TaskView) {
  return { Hostname: hostname, User: user ?? '', Tty: tty, OpenStdin: stdin !== 'none', StdinOnce: stdin === 'once',
    Image: image ?? '', Labels: labels }
}

/** @param idOf the ID of the network of an interface, if it is known */
export function containerNetworks({ endpoints, hostNetwork, networkContainer, wayOut }: TaskView,
  idOf: (device: string) => string | undefined = () => '') {
  if (hostNetwork === true && networkContainer === undefined) {
    return { [HOST_NETWORK]: { NetworkID: HOST_NETWORK_ID, IPAMConfig: null, Gateway: '', IPAddress: '', IPPrefixLen: 0,
      GlobalIPv6Address: '', MacAddress: '' } }
  }
  return Object.fromEntries(endpoints.map(({ address, address6, interface: device, mac, network, prefix, prefix6 }) => [network, {
    NetworkID: idOf(device) ?? '',
    IPAMConfig: { IPv4Address: address, ...address6 !== undefined && { IPv6Address: address6 } },
    Gateway: wayOut?.network === network ? wayOut.gateway : '', IPAddress: address, IPPrefixLen: prefix, GlobalIPv6Address: address6 ?? '',
    ...prefix6 !== undefined && { GlobalIPv6PrefixLen: prefix6 }, MacAddress: mac,
  }]))
}
