// Valid requests, and valid entries for their lists and maps. In a string, "#" stands for the index of the entry, and
// "@" for a number that no other request has.
import type { Path } from './body-fields.test-kit.ts'
import type { DockerClient } from '../docker/docker.test-kit.ts'
import type { TestDaemon } from './daemon.test-kit.ts'

/** The manager has the network "mynet", the secret and the config "a", and the running task "web". */
export type Lab = TestDaemon & Readonly<{ docker: DockerClient }>

export type Sample = Readonly<{
  body: object
  /** Runs before each request. Returns the value of the path parameter, and perhaps a query. */
  prepare?: (lab: Lab, field?: string | 0) => Promise<string>
  /** Runs after each request. */
  undo?: (lab: Lab) => Promise<unknown>
  /** The request goes to a node that is in no cluster. */
  isAlone?: true
  /** The status of a valid request, if it is not a success. */
  status?: number
}>

const SERVICE = { name: 's@', image: 'app', replicas: 0 }
const DOCKER_SERVICE = { Name: 's@', Mode: { Replicated: { Replicas: 0 } },
  TaskTemplate: { ContainerSpec: { Image: 'app' } } }
const POLICY = { name: 'p', targets: [{ service: 'a' }], ingress: [] }

const removeServices = async ({ client }: Lab) => {
  for (const { id } of await client.services()) await client.removeService(id)
}
const removePolicies = async ({ client }: Lab) => {
  for (const { id } of await client.policies()) await client.removePolicy(id)
}
const removeTasks = async ({ client }: Lab) => {
  for (const { id, name } of await client.tasks()) if (name !== 'web') await client.removeTask(id, true)
}
const leave = async ({ client }: Lab) => await client.cluster() && client.leaveCluster(true)
const named = (name: string) => async () => name

/** It has something for each field that removes entries, and a long list where `field` edits one. */
async function createService({ client }: Lab, field: string | 0 = '') {
  const many = <T>(name: string, length: number, make: (n: number) => T): T[] =>
    Array.from({ length: String(field).startsWith(name) ? length : 1 }, (_, n) => make(n))
  await client.createService({ ...SERVICE, name: 'old', networks: [{ network: 'other' }], mounts: [{ target: '/old' }],
    constraints: many('constraints', 1024, n => `node.id!=old${n}`), hosts: many('hosts', 255, n => `old${n}:10.0.0.1`),
    ports: many('ports', 1023, n => ({ target: n + 1, published: n + 20_000 })), secrets: [{ name: 'old' }],
    configs: [{ name: 'old' }], devices: ['/dev/old'] })
  return 'old'
}

const versioned = (path: string, id = '') => async ({ docker }: Lab): Promise<string> =>
  `${id}?version=${(await docker.get(`${path}/${id}`)).Version.Index}`

/** By route ID, or by the path of a Docker route. */
export const SAMPLES: Readonly<Record<string, Sample>> = {
  addFault: { body: { lossPercent: 1 }, undo: ({ client }) => client.removeFaults() },
  packets: { body: { past: true } },
  createNetwork: { body: { name: 'n@' } },
  pruneNetworks: { body: { untilMs: 0 } },
  runTask: { body: { image: 'app', networks: [{ network: 'mynet' }] }, undo: removeTasks },
  initCluster: { body: {}, isAlone: true, undo: leave },
  // A member refuses before it contacts a seed.
  joinCluster: { body: { token: 'a', seeds: ['127.0.0.1'] }, status: 409 },
  updateCluster: { body: { pool: { ranges: ['10.0.0.0/8'], subnetSize: 24 } } },
  setFeatureLevel: { body: { max: null } },
  updateNode: { body: {}, prepare: named('self') },
  createService: { body: SERVICE, undo: removeServices },
  createServices: { body: { services: [] } },
  checkServices: { body: { services: [] } },
  updateService: { body: {}, prepare: createService, undo: removeServices },
  replaceService: { body: { image: 'app', replicas: 0 }, prepare: createService, undo: removeServices },
  // The fake kernel has no LAN.
  createFloatingAddress: { body: { address: '192.0.2.10' }, status: 409 },
  updateFloatingAddress: { body: {}, prepare: named('192.0.2.10'), status: 404 },
  createPolicy: { body: POLICY, undo: removePolicies },
  replacePolicy: { body: POLICY, prepare: async ({ client }) => (await client.createPolicy(POLICY)).policy.id,
    undo: removePolicies },
  updateKubernetes: { body: { sequence: 0, changes: [{ kind: 'namespace', key: 'n', value: {} }] } },
  createSecret: { body: { name: 's@', data: 'YQ==' } },
  createConfig: { body: { name: 'c@', data: 'YQ==' } },
  createVolume: { body: {} },
  pruneVolumes: { body: {} },
  pruneImages: { body: {} },
  pruneSystem: { body: { untilMs: 0 } },

  '/auth': { body: { username: 'a', password: 'b', serveraddress: 'registry.test' } },
  '/configs/create': { body: { Name: 'c@', Data: 'YQ==' } },
  '/configs/:id/update': { body: { Name: 'a' }, prepare: versioned('/configs', 'a') },
  '/secrets/create': { body: { Name: 's@', Data: 'YQ==' } },
  '/secrets/:id/update': { body: { Name: 'a' }, prepare: versioned('/secrets', 'a') },
  '/containers/:id/exec': { body: { Cmd: ['app'] }, prepare: named('web') },
  '/containers/create': { body: { Image: 'app', HostConfig: { NetworkMode: 'mynet' } }, undo: removeTasks },
  '/containers/prune': { body: {} },
  '/containers/:id/update': { body: {}, undo: removeTasks,
    prepare: async ({ docker }) => (await docker.post('/containers/create', { Image: 'app' })).Id },
  '/containers/:id/attach': { body: {}, status: 404 },
  '/containers/:id/pause': { body: {}, status: 404 },
  '/containers/:id/rename': { body: {}, status: 404 },
  '/containers/:id/resize': { body: {}, status: 404 },
  '/containers/:id/restart': { body: {}, status: 404 },
  '/containers/:id/start': { body: {}, status: 404 },
  '/containers/:id/unpause': { body: {}, status: 404 },
  '/containers/:id/kill': { body: {}, status: 404 },
  '/containers/:id/stop': { body: {}, status: 404 },
  '/exec/:id/resize': { body: {}, status: 404 },
  '/exec/:id/start': { body: { Detach: true },
    prepare: async ({ docker }) => (await docker.post('/containers/web/exec', { Cmd: ['app'] })).Id },
  '/networks/create': { body: { Name: 'n@' } },
  '/networks/prune': { body: {}, prepare: named('?filters={"label":["none"]}') },
  '/networks/:id/connect': { body: { Container: 'web' }, prepare: named('mynet'), status: 403 },
  '/networks/:id/disconnect': { body: { Container: 'web' }, prepare: named('other'), status: 404 },
  '/nodes/:id/update': { body: { Role: 'manager', Availability: 'active' }, prepare: versioned('/nodes', 'node1') },
  '/services/create': { body: DOCKER_SERVICE, undo: removeServices },
  '/services/:id/update': { body: { ...DOCKER_SERVICE, Name: 'old' }, undo: removeServices,
    prepare: async lab => versioned('/services', await createService(lab))(lab) },
  '/swarm/init': { body: {}, isAlone: true, undo: leave },
  '/swarm/join': { body: { JoinToken: 'a', RemoteAddrs: ['127.0.0.1'] }, status: 503 },
  '/swarm/leave': { body: {}, status: 503 },
  '/swarm/unlock': { body: {}, status: 409 },
  '/swarm/update': { body: {}, prepare: versioned('/swarm') },
  '/volumes/create': { body: {} },
}

/** A field that is refused unless it is empty, or that is valid only in combinations. */
export const NO_VALID_ENTRY = Symbol('no valid entry')
const RULE = { peers: [], ports: [] }
const REQUIREMENT = { key: 'a#', operator: 'In', values: [] }
const TIME = '2026-01-01T00:00:00Z'
const POD_CHANGE = { kind: 'pod', key: 'a/p#', value: { uid: '', workload: '', labels: {}, ports: [], addresses: [] } }
const POLICY_CHANGE = { kind: 'policy', key: 'a/p#',
  value: { spec: POLICY, version: 1, createdAt: TIME, updatedAt: TIME, warnings: [] } }

/** By the end of the path, without "Add". An entry of a map is an object with one key. Defaults: "a#", { "a#": "" }. */
const ENTRIES: Readonly<Record<string, unknown>> = {
  addressPool: '10.0.0.0/8',
  allow: '10.0.0.0/8',
  capAdd: 'ALL',
  capDrop: 'ALL',
  configs: { name: 'a', target: '/c#' },
  configsRemove: 'old',
  constraints: 'node.id!=#',
  constraintsRemove: 'node.id!=#',
  dns: '10.0.0.1',
  egress: RULE,
  entrypoint: '/bin/app',
  env: 'a#=',
  except: '10.0.0.0/9',
  filters: { kind: 'trace' },
  groups: '#',
  hops: 'dropped',
  hosts: 'a#:10.0.0.1',
  devices: '/dev/zero:/dev/a#',
  devicesRemove: '/dev/old',
  ingress: RULE,
  logOptions: { 'max-file': '2' },
  mounts: { target: '/#' },
  mountsRemove: '/old',
  networks: { network: 'mynet' },
  networksRemove: 'other',
  nodes: 'self',
  origins: NO_VALID_ENTRY,
  peers: { service: 'a#' },
  permittedAddresses: '10.9.0.1',
  placementPrefs: 'spread=node.labels.a#',
  ports: { target: 80 },
  portsRemove: { target: 1 },
  program: [6, 0, 0, 0],
  ranges: '10.0.0.0/8',
  secrets: { name: 'a', target: '/s#' },
  secretsRemove: 'old',
  seeds: '127.0.0.1',
  services: { ...SERVICE, name: 's#' },
  sysctls: { 'net.a#': '1' },
  targets: { service: 'a#' },
  to: '192.0.2.1',
  ulimits: { name: 'core', soft: 0, hard: 0 },
  weights: { '#': 1 },
  'checkServices.configs': 'a#',
  'checkServices.networks': { name: 'a#' },
  'checkServices.secrets': 'a#',
  'createFloatingAddress.services': 'a#',
  'updateFloatingAddress.servicesAdd': 'a#',
  'egress.ports': { protocol: 'icmp' },
  'ingress.ports': { protocol: 'icmp' },
  namedPorts: { name: 'a#', protocol: 'tcp' },
  'pods.labels': REQUIREMENT,
  'pods.namespaceLabels': REQUIREMENT,
  'updateKubernetes.changes': { kind: 'namespace', key: 'n#', value: {} },
  'value.addresses': '10.0.0.1',
  'value.ports': { name: 'a#', protocol: 'tcp', port: 1 },

  Aliases: 'a#',
  AuxiliaryAddresses: NO_VALID_ENTRY,
  Binds: '/tmp:/b#',
  CapAdd: 'ALL',
  CapDrop: 'ALL',
  CapabilityAdd: 'ALL',
  CapabilityDrop: 'ALL',
  Config: {},
  Configs: { ConfigName: 'a', File: { Name: '/c#' } },
  Constraints: 'node.id!=#',
  DefaultAddrPool: '10.0.0.0/8',
  Devices: { PathOnHost: '/dev/a#' },
  Dns: '10.0.0.1',
  DriverOpts: NO_VALID_ENTRY,
  '/volumes/create.Options': NO_VALID_ENTRY,
  Env: 'a#=',
  ExtraHosts: 'a#:10.0.0.1',
  GroupAdd: '#',
  Hosts: '10.0.0.1 a#',
  LinkLocalIPs: NO_VALID_ENTRY,
  Links: NO_VALID_ENTRY,
  Mounts: { Target: '/#' },
  Nameservers: '10.0.0.1',
  Networks: { Target: 'mynet' },
  Platforms: { OS: 'linux' },
  Ports: { TargetPort: 80 },
  Preferences: { Spread: { SpreadDescriptor: 'node.labels.a#' } },
  RemoteAddrs: '127.0.0.1',
  Secrets: { SecretName: 'a', File: { Name: '/s#' } },
  SecurityOpt: 'no-new-privileges',
  Sysctls: { 'net.a#': '1' },
  Test: 'NONE',
  Tmpfs: { '/t#': '' },
  Ulimits: { Name: 'core' },
  VolumesFrom: 'web',
  'DriverConfig.Options': NO_VALID_ENTRY,
  'EndpointConfig.Aliases': NO_VALID_ENTRY,
  'IPAM.Options': NO_VALID_ENTRY,
}

/** @param route the key in SAMPLES */
export function validEntry(route: string, path: Path, isMap = false): unknown {
  const [parent, name] = [route, ...path.filter(key => key !== 0)].slice(-2)
  return ENTRIES[`${parent}.${name}`] ?? ENTRIES[name!] ?? ENTRIES[name!.replace(/Add$/, '')]
    ?? (isMap ? { 'a#': '' } : 'a#')
}

/** The entry of the list at `path` that gets the field `name`, and `inner` within that. */
export function entryWith(route: string, path: Path, [name, inner]: Path): unknown {
  if (name === 'pods') return { pods: { namespaceLabels: [], labels: [] } }
  if (path.at(-1) === 'changes' && inner !== undefined) return inner in POD_CHANGE.value ? POD_CHANGE : POLICY_CHANGE
  return name === 'except' ? { cidr: '10.0.0.0/8' } : validEntry(route, path)
}
