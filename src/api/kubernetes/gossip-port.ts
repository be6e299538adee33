// Chooses the gossip port. A new cluster avoids memberlist's default, on which MetalLB's speaker listens. An existing
// cluster keeps its port, which its firewalls allow.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseHostPort } from '../../base/ip.ts'
import { installFile } from '../cli/cni/files.ts'
import type { Kubernetes } from './api.ts'

const NEW_CLUSTER_PORT = 7947
/** Of a member without the file, whose agent was of an earlier release. */
const FORMER_PORT = 7946
const FILE = 'gossip-port'

/**
 * A member needs no API server for this.
 * @param state the daemon's state directory, where the result is saved
 * @param configured the port in the settings
 */
export async function chooseGossipPort(state: string, configured: number | undefined,
  kubernetes: Pick<Kubernetes, 'read'>): Promise<number> {
  const path = join(state, FILE)
  const saved = existsSync(path) ? Number(readFileSync(path, 'utf8')) || undefined : undefined
  const isMember = existsSync(join(state, 'identity'))
  const port = configured ?? (isMember ? saved ?? FORMER_PORT : await publishedPort(kubernetes))
  if (port !== (saved ?? FORMER_PORT)) installFile(path, `${port}\n`, 0o644)
  return port
}

async function publishedPort(kubernetes: Pick<Kubernetes, 'read'>): Promise<number> {
  const manager = (await kubernetes.read()).record?.members[0]
  return manager === undefined ? NEW_CLUSTER_PORT : parseHostPort(manager.address, FORMER_PORT).port
}
