// What the work on one node can use.
import type { Client } from '../../../client.ts'
import type { Engine, EngineContainer } from '../engine.ts'

export type Host = Readonly<{
  /** The tapmesh daemon of this node. */
  client: Client
  engine: Engine
  /** A directory in the daemon's state directory, which is removed with the job. */
  scratch: string
  /** Where procfs is mounted. */
  proc: string
  /** Shows a line to the user. */
  progress: (line: string) => void
}>

export type Port = Readonly<{ protocol: 'tcp' | 'udp'; published: number }>

export const SERVICE_ID_LABEL = 'com.docker.swarm.service.id'

export const ANONYMOUS_VOLUME = /^[0-9a-f]{64}$/

export const listContainers = (engine: Engine): Promise<EngineContainer[]> => engine.json('/containers/json?all=1')
export const hasProcess = ({ State }: EngineContainer): boolean => !['created', 'exited', 'dead'].includes(State)
export const nameOf = ({ Id, Names }: EngineContainer): string => Names[0]?.slice(1) ?? Id
export const volumesOf = ({ Mounts }: EngineContainer): string[] => (Mounts ?? []).flatMap(({ Name }) => Name ?? [])
