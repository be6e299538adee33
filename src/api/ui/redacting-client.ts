// The client of a web UI without a token. Like the read-only Docker socket, it hides what task errors quote.
import { withoutTaskOutput } from '../../base/redact.ts'
import type { Client } from '../client.ts'

function redacted<T>(response: T): T {
  const replace = (_: string, value: unknown): unknown => typeof value === 'string' ? withoutTaskOutput(value) : value
  return JSON.parse(JSON.stringify(response, replace)) as T
}

export function redactingClient(client: Client): Client {
  return {
    ...client,
    doctor: () => client.doctor().then(redacted),
    services: () => client.services().then(redacted),
    serviceTasks: which => client.serviceTasks(which).then(redacted),
  }
}
