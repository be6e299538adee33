// A client of the Kubernetes API. A request costs far less than a start of kubectl.
import { Agent, request } from 'node:https'
import { text } from 'node:stream/consumers'
import { until, within } from '../harness/wait.ts'

type Metadata = { name: string; namespace?: string; uid?: string; labels?: Record<string, string> }
export type Resource = { apiVersion: string; kind: string; metadata: Metadata; [field: string]: unknown }
export type Status = { conditions?: { type: string; status: string }[] }
export type Pod = {
  metadata: Metadata
  spec: { nodeName?: string }
  status: Status & {
    podIP?: string; podIPs?: { ip: string }[]; containerStatuses?: { containerID?: string; restartCount: number }[]
  }
}
type Response = { status: number; body: string }

export const PODS = '/api/v1/namespaces/default/pods'

/** For pods and nodes. */
export const isReady = ({ status }: { status: Status }): boolean =>
  status.conditions?.some(condition => condition.type === 'Ready' && condition.status === 'True') ?? false

export class KubernetesApi {
  readonly #agent: Agent
  readonly #token: string

  /** @param socketPath a Unix socket that leads to the API server */
  constructor(socketPath: string, certificate: Buffer, token: string) {
    this.#agent = new Agent({ socketPath, ca: certificate, servername: 'kubernetes.default.svc', keepAlive: true })
    this.#token = token
  }

  /** One request. The status is 0 if there is no connection. */
  send(method: string, path: string, body?: object, token = this.#token): Promise<Response> {
    const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json'
    const headers = { 'authorization': `Bearer ${token}`, 'content-type': type }
    return new Promise<Response>((resolve, reject) => {
      request({ agent: this.#agent, method, path, headers }, response => {
        resolve(text(response).then(received => ({ status: response.statusCode!, body: received })))
      }).on('error', reject).end(body && JSON.stringify(body))
    }).catch(error => ({ status: 0, body: String(error) }))
  }

  /** A request that must succeed. It is repeated while the server is unavailable, as after a stall of etcd. */
  async call<T>(method: string, path: string, body?: object): Promise<T> {
    let failure = ''
    const response = await until(`${method} ${path}`, async () => {
      const answer = await within(`${method} ${path}`, this.send(method, path, body), 180_000)
      if (answer.status !== 0 && answer.status !== 429 && answer.status < 500) return answer
      failure = answer.body
      return false
    }).catch(error => { throw new Error(`${error.message}: ${failure}`) })
    // An attempt that timed out may have taken effect.
    const isDone = failure !== '' && response.status === { POST: 409, DELETE: 404 }[method]
    if (response.status >= 300 && !isDone) throw new Error(`${method} ${path}: ${response.status} ${response.body}`)
    return JSON.parse(response.body) as T
  }

  async list<T>(path: string): Promise<T[]> {
    return (await this.call<{ items: T[] }>('GET', path)).items
  }

  /** A resource without `metadata.namespace` is cluster-wide. */
  async create(resource: Resource): Promise<void> {
    const { apiVersion, kind, metadata: { namespace } } = resource
    const scope = namespace === undefined ? '' : `/namespaces/${namespace}`
    const plural = `${kind.toLowerCase().replace(/y$/, 'ie')}s`
    await this.call('POST', `/${apiVersion === 'v1' ? 'api' : 'apis'}/${apiVersion}${scope}/${plural}`, resource)
  }
}
