// What a task that was created through the Docker API keeps between its runs. Such a task is called a container here.
// While it does not run, it holds nothing in the kernel.
import { z } from 'zod'

const network = z.object({
  /** The ID. */
  network: z.string(),
  /** Requested addresses. Without them, a run gets `last` if that is free, and otherwise any. */
  address: z.string().optional(),
  address6: z.string().optional(),
  aliases: z.array(z.string()).default([]),
  links: z.array(z.string()).optional(),
  interface: z.string().optional(),
  /** What the last run had when it ended. `lease` is null in a local network. */
  last: z.object({ address: z.string(), lease: z.string().nullable() }).optional(),
})

const port = z.object({ protocol: z.enum(['tcp', 'udp']), target: z.int(), hostIp: z.string().optional() })
/** Each run gets a free host port from `first` to `last`, or an ephemeral one if they are 0. */
const portRequest = port.extend({ first: z.int(), last: z.int() })
export const boundPort = port.extend({ published: z.int() })

const RESTART_POLICIES = ['no', 'always', 'unless-stopped', 'on-failure'] as const

export const containerRecord = z.object({
  /** Those of the next run. The task's `endpoints` are those of the current one. */
  networks: z.array(network).readonly(),
  /** The next run gets it again if it is free. */
  lastEgressAddress: z.string().optional(),
  /** Without networks it has no egress either: `--network none`. */
  isIsolated: z.boolean(),
  ports: z.array(portRequest).readonly(),
  /** `maxRetries` 0: unlimited. */
  restart: z.object({ policy: z.enum(RESTART_POLICIES), maxRetries: z.int() }),
  restartCount: z.int(),
  /** A user has stopped it or has not started it yet, so its restart policy does not apply. */
  isStopped: z.boolean(),
  /** Of the host. A reboot cancels `isStopped` under the policy "always". */
  bootId: z.string(),
  autoRemove: z.boolean(),
  noNewPrivileges: z.boolean().optional(),
  /** The initial size of its terminal. */
  window: z.object({ rows: z.int(), columns: z.int() }).optional(),
  /** Docker's Config and HostConfig, only to be shown. */
  config: z.record(z.string(), z.unknown()),
  hostConfig: z.record(z.string(), z.unknown()),
})

export type ContainerRecord = Readonly<z.output<typeof containerRecord>>
export type ContainerNetwork = Readonly<z.output<typeof network>>
export type PortRequest = Readonly<z.output<typeof portRequest>>
export type BoundPort = Readonly<z.output<typeof boundPort>>

/** The predefined network that it was created on, other than the host's. */
export function builtInNetworkOf({ hostConfig }: ContainerRecord): 'bridge' | 'none' | null {
  const mode = String(hostConfig['NetworkMode'] ?? '')
  return mode === 'none' ? mode : ['', 'default', 'bridge'].includes(mode) ? 'bridge' : null
}
