// The routes that describe this daemon: ping, version and info.
import { existsSync } from 'node:fs'
import { cpus, machine, release, totalmem } from 'node:os'
import { NotFoundError } from '../../base/errors.ts'
import { hostOf } from '../../cluster/mesh/address.ts'
import type { Control } from '../../daemon/control.ts'
import { send } from '../http/http.ts'
import { taskCounts } from '../values/task-status.ts'
import type { Context, Route } from './route.ts'
import { swarmView } from './swarm.ts'
import { API_VERSION, API_VERSION_MIN } from './versions.ts'

/** Counting images starts podman, and the docker CLI requests /info before many commands. */
const IMAGE_COUNT_AGE_MS = 30_000
const imageCounts = new WeakMap<Control, { atMs: number; count: Promise<number> }>()

export const SYSTEM_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/_ping', reads: true, summary: 'Check the connection', handle: ping },
  { method: 'HEAD', path: '/_ping', reads: true, summary: 'Negotiate the API version', handle: ping },
  { method: 'GET', path: '/version', reads: true, summary: 'Show the versions of tapmesh and the API', handle: version },
  { method: 'GET', path: '/info', reads: true, summary: 'Describe this node and its cluster', handle: info },
  // `docker inspect` tries every kind of object, and stops at any error except 404.
  { method: 'GET', path: '/plugins/*name/json', reads: true, summary: 'Report that a plugin does not exist',
    handle: ({ params }) => { throw new NotFoundError(`plugin "${params['name']}" not found; tapmesh has no plugins`) } },
]

function ping({ control, response }: Context): void {
  const role = control.cluster.view()?.role
  response.setHeader('Swarm', role === undefined ? 'inactive' : `active/${role}`)
  response.setHeader('Cache-Control', 'no-cache, no-store, must-revalidate')
  send(response, 200, 'text/plain; charset=utf-8', 'OK')
}

function version({ control: { about } }: Context): object {
  const details = { ApiVersion: API_VERSION, MinAPIVersion: API_VERSION_MIN, Os: 'linux',
    Arch: process.arch === 'x64' ? 'amd64' : process.arch, KernelVersion: release() }
  return {
    Platform: { Name: 'tapmesh' }, Version: about.version, ...details,
    Components: [{ Name: 'Engine', Version: about.version, Details: { ...details, Experimental: 'false' } }],
  }
}

async function info({ apiMinor, control }: Context): Promise<object> {
  const images = await imageCount(control)
  const { name, stateDirectory, version: serverVersion } = control.about
  return {
    ID: control.cluster.view()?.nodeId ?? name, Name: name, ServerVersion: serverVersion,
    ...taskCounts(control.tasks.list()),
    Images: images, DockerRootDir: stateDirectory, LoggingDriver: 'local', DefaultRuntime: 'crun',
    Plugins: { Volume: ['local'], Network: ['host', 'overlay'], Authorization: null,
      Log: ['json-file', 'local'] },
    CgroupDriver: 'cgroupfs', CgroupVersion: existsSync('/sys/fs/cgroup/cgroup.controllers') ? '2' : '1',
    OSType: 'linux', OperatingSystem: 'Linux', KernelVersion: release(), Architecture: machine(),
    NCPU: cpus().length, MemTotal: totalmem(), SystemTime: new Date().toISOString(),
    // The docker CLI takes the key for Docker Hub's credentials from here.
    IndexServerAddress: 'https://index.docker.io/v1/',
    Labels: [], SecurityOptions: [], Debug: false, ExperimentalBuild: false, LiveRestoreEnabled: true,
    MemoryLimit: true, CpuCfsPeriod: true, CpuCfsQuota: true, PidsLimit: true, Swarm: swarmInfo(control),
    // Given no warnings, clients before API 1.42 make up their own, about bridge settings that tapmesh does not use.
    Warnings: apiMinor < 42 ? ['NOTE: this is tapmesh, which serves the Swarm subset of the Docker Engine API'] : null,
  }
}

function imageCount(control: Control): Promise<number> {
  let cached = imageCounts.get(control)
  if (cached === undefined) {
    control.events.subscribe(({ type }) => {
      if (type === 'image') imageCounts.get(control)!.atMs = -Infinity
    })
  }
  if (cached === undefined || performance.now() - cached.atMs > IMAGE_COUNT_AGE_MS) {
    cached = { atMs: performance.now(), count: control.images.list().then(({ length }) => length, () => 0) }
    imageCounts.set(control, cached)
  }
  return cached.count
}

function swarmInfo(control: Control): object {
  const { cluster } = control
  const view = cluster.view()
  if (view === null) {
    return { NodeID: '', NodeAddr: '', LocalNodeState: 'inactive', ControlAvailable: false, Error: '', RemoteManagers: null }
  }
  const nodes = cluster.nodes()
  const managers = nodes.filter(({ role }) => role === 'manager')
  return {
    NodeID: view.nodeId, NodeAddr: hostOf(view.address), LocalNodeState: 'active',
    ControlAvailable: view.role === 'manager', Error: '',
    RemoteManagers: managers.map(({ id, mesh }) => ({ NodeID: id, Addr: mesh })),
    ...view.role === 'manager' && { Nodes: nodes.length, Managers: managers.length, Cluster: swarmView(control) },
  }
}
