// Tasks on the host network. They have no named network namespace, so code that configures or searches a task's
// namespace by its name cannot reach the host's. Their processes are identified by the task's ID instead.
import { existsSync } from 'node:fs'
import { UsageError } from '../../../base/errors.ts'
import { listOrEmpty, readOrEmpty } from '../../../base/read-file.ts'
import { checkHostNetwork, splitHostNetwork } from '../../../cluster/networks/host-network.ts'
import { hasProcess } from '../../../cluster/services/spec/task-template.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { pidsInCgroup } from '../../../kernel/process/cgroup.ts'
import { makeTaskFinder } from './task-finder.ts'
import type { TaskSpec } from './views.ts'

/** The request of `run`, with the host network as the option `hostNetwork`. @throws UsageError */
export function withHostNetwork(spec: TaskSpec, networks: readonly Readonly<{ name: string }>[]): TaskSpec {
  const { hasHost, others } = splitHostNetwork(spec.networks, networks)
  if (!hasHost) return spec
  if (!hasProcess(spec)) throw new UsageError('a task on the host network requires a command or an image')
  if (spec.promiscuous) throw new UsageError('--promiscuous applies only to overlay networks; omit it')
  const changed = { ...spec, hostNetwork: true, networks: others }
  checkHostNetwork(changed)
  return changed
}

/** @param netns null: the host's */
export function inNetns<T>(netns: string | null, action: () => T): T {
  return netns === null ? action() : withNetns(netns, action)
}

/** The processes of a task, without regard to its network namespace. */
export function pidsOfTask({ cgroup, id }: Readonly<{ cgroup: string | null; id: string }>): number[] {
  if (cgroup !== null && existsSync(cgroup)) return pidsInCgroup(cgroup)
  const taskOf = makeTaskFinder()
  return listOrEmpty('/proc').map(Number).filter(pid => Number.isInteger(pid) && taskOf(pid) === id)
}

/** The host's /etc/hosts, with the entries of --host first because the first match counts. */
export function hostHosts(extra: readonly string[] = [], hostText = readOrEmpty('/etc/hosts')): string {
  return [...extra.map(entry => entry.replace(/^(.*?):(.*)$/, '$2\t$1\n')), hostText || '127.0.0.1\tlocalhost\n'].join('')
}

/** The host's resolv.conf, in which --dns, --dns-search and --dns-option replace their lines. */
export function hostResolvConf(hostText: string,
  { dns = [], dnsOptions = [], dnsSearch = [] }: Pick<TaskSpec, 'dns' | 'dnsOptions' | 'dnsSearch'>): string {
  const replaced = [...dns.length > 0 ? ['nameserver'] : [], ...dnsSearch.length > 0 ? ['search', 'domain'] : [],
    ...dnsOptions.length > 0 ? ['options'] : []]
  const search = dnsSearch.filter(domain => domain !== '.')
  return [...dns.map(address => `nameserver ${address}`), ...search.length > 0 ? [`search ${search.join(' ')}`] : [],
    ...dnsOptions.length > 0 ? [`options ${dnsOptions.join(' ')}`] : [],
    ...hostText.split('\n').filter(line => !replaced.includes(line.trim().split(/\s/, 1)[0]!))].join('\n')
}
