// Finds the names of Docker containers through the engine's API, because the engine does not pass them to drivers.
import { askJson } from '../http-client.ts'

/** Short, because the engine, and the user who starts a container, wait for the driver meanwhile. */
const PATIENCE_MS = 2000

type Network = { Containers?: Record<string, { Name?: string; EndpointID?: string }> } | null

/**
 * @param socketPath of the engine's API
 * @throws ApiError if the engine does not respond
 */
export async function nameOfContainer(socketPath: string, network: string, endpoint: string): Promise<string | undefined> {
  const view = await askJson(socketPath, { method: 'GET', path: `/networks/${network}`, timeoutMs: PATIENCE_MS,
    signal: AbortSignal.timeout(PATIENCE_MS) }) as Network
  return Object.values(view?.Containers ?? {}).find(({ EndpointID }) => EndpointID === endpoint)?.Name
}
