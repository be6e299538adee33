// Chooses the gossip port. A new cluster avoids memberlist's default, on which MetalLB's speaker listens. An existing
// cluster keeps its port, which its firewalls allow.
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseHostPort } from '../../base/ip.ts'
import { installFile } from '../cli/cni/files.ts'
import type { Kubernetes } from './api.ts'

const NEW_CLUSTER_PORT = 7947
const FORMER_PORT = 7946
/** Exists if the node's default is NEW_CLUSTER_PORT. Its content is not read. */
const MARKER = 'gossip-port'

/**
 * The default is fixed when the node joins, so a member needs no API server, and a rollback of the setting restores it.
 * @param state the daemon's state directory
 * @param configured the port in the settings
 */
export async function chooseGossipPort(state: string, configured: number | undefined,
  kubernetes: Pick<Kubernetes, 'read'>): Promise<number> {
  const marker = join(state, MARKER)
  if (!existsSync(join(state, 'identity'))) {
    const manager = (await kubernetes.read()).record?.members[0]
    const port = manager === undefined ? configured : parseHostPort(manager.address, FORMER_PORT).port
    if (port === FORMER_PORT) rmSync(marker, { force: true })
    else installFile(marker, `${NEW_CLUSTER_PORT}\n`, 0o644)
  }
  return configured ?? (existsSync(marker) ? NEW_CLUSTER_PORT : FORMER_PORT)
}
