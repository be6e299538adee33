// Collects what the plan must know about one node. It changes nothing.
import { existsSync, statfsSync } from 'node:fs'
import { AbsentError, ApiError, NotFoundError } from '../../../../base/errors.ts'
import { copyTagOf, familiarName } from '../../../../cluster/services/spec/image-names.ts'
import { filteredOut, legacyFilters, nftFilters } from '../../../../daemon/diagnostics/firewall/filters.ts'
import { needsOf } from '../../../../daemon/diagnostics/firewall/needs.ts'
import { MIGRATION_LABEL } from '../record.ts'
import { ANONYMOUS_VOLUME, hasProcess, type Host, listContainers, nameOf, type Port, SERVICE_ID_LABEL,
  volumesOf } from './host.ts'
import { surveyVolumes, type VolumeReport } from './survey.ts'

/** Only the firewall's verdict on it matters, and no packet is sent. */
const SAMPLE_TASK_ADDRESS = '172.18.0.3'

/** `isBrief`: without the files of the volumes, which take long. */
export type InspectRequest = Readonly<{ images: readonly string[]; ports: readonly Port[]; isBrief?: boolean }>

export type NodeReport = Readonly<{
  /** The ID of this host in its Swarm; empty if it has no engine, or is in no Swarm. */
  swarmId: string
  tunnelPort: number
  freeBytes: number
  volumes: VolumeReport[]
  ownVolumes: { name: string; migration?: string | undefined; device?: string | undefined }[]
  /** The requested images that the engine has. `own`: whether tapmesh has the same image under that name, or another. */
  images: { name: string; id: string; bytes: number; own: 'same' | 'other' | 'none' }[]
  /** `service` is the ID of a Swarm service. */
  containers: { name: string; service?: string | undefined; image?: string | undefined; isRunning: boolean;
    volumes: string[]; networks: string[]; hasAnonymousVolume: boolean }[]
  /** Settings of its engine that tapmesh does not read. */
  engineSettings: string[]
  /** What its firewall would drop, and the commands that allow it. */
  firewall: { reason: string; help: string[] }[]
}>

type EngineInfo = {
  Swarm?: { NodeID?: string }
  LoggingDriver?: string
  SecurityOptions?: string[] | null
  RegistryConfig?: { Mirrors?: string[] | null; InsecureRegistryCIDRs?: string[] | null;
    IndexConfigs?: Record<string, { Secure: boolean }> | null } | null
}

export async function inspect(host: Host, request: InspectRequest): Promise<NodeReport> {
  const { client, engine, scratch } = host
  const { obstacles, underlay, wayOut } = await client.status()
  const { bavail, bsize } = statfsSync(existsSync(`${scratch}/../../volumes`) ? `${scratch}/../../volumes` : scratch)
  // The daemon checks only what it uses now, which is neither these ports nor, before its first task, egress.
  const needs = needsOf({ uplinks: [underlay.device], published: request.ports, underlay: null,
    wayOut: wayOut.state === 'off' ? null : SAMPLE_TASK_ADDRESS })
  const filters = await nftFilters().catch((error: unknown) => {
    if (error instanceof AbsentError) return []
    throw error
  })
  const own = {
    tunnelPort: underlay.port,
    freeBytes: bavail * bsize,
    ownVolumes: (await client.volumes()).filter(({ isOwn }) => !isOwn)
      .map(({ labels, name, options }) => ({ name, migration: labels[MIGRATION_LABEL], device: options?.device })),
    firewall: [
      ...obstacles.filter(({ hinders }) => hinders === 'tunnels' || hinders === 'cluster'),
      ...filteredOut([...filters, ...await legacyFilters()], needs),
    ].map(({ help, reason }) => ({ reason, help })),
  }
  const info = await engine.json<EngineInfo>('/info').catch((error: unknown) => {
    if (error instanceof ApiError) return null
    throw error
  })
  const swarmId = info?.Swarm?.NodeID ?? ''
  if (swarmId === '') return { ...own, swarmId, volumes: [], images: [], containers: [], engineSettings: [] }
  return {
    ...own,
    swarmId,
    engineSettings: settingsOf(info!),
    volumes: await surveyVolumes(host, request.isBrief !== true),
    images: await imagesIn(host, request.images),
    containers: (await listContainers(engine)).map(container => ({
      name: nameOf(container),
      service: container.Labels?.[SERVICE_ID_LABEL],
      image: container.ImageID,
      isRunning: hasProcess(container),
      volumes: volumesOf(container).filter(name => !ANONYMOUS_VOLUME.test(name)),
      networks: Object.keys(container.NetworkSettings?.Networks ?? {}),
      hasAnonymousVolume: volumesOf(container).some(name => ANONYMOUS_VOLUME.test(name)),
    })),
  }
}

function settingsOf({ LoggingDriver = 'local', RegistryConfig, SecurityOptions }: EngineInfo): string[] {
  const hasRegistries = Boolean(RegistryConfig?.Mirrors?.length)
    || RegistryConfig?.InsecureRegistryCIDRs?.some(cidr => !['127.0.0.0/8', '::1/128'].includes(cidr)) === true
    || Object.values(RegistryConfig?.IndexConfigs ?? {}).some(({ Secure }) => !Secure)
  return [
    ...['json-file', 'local'].includes(LoggingDriver) ? []
      : [`the default log driver ${LoggingDriver}; output stays on the node`],
    ...SecurityOptions?.includes('name=userns') ? ['userns-remap; copied files keep their remapped owners'] : [],
    ...hasRegistries ? ['mirrors or insecure registries; add them to /etc/containers/registries.conf'] : [],
  ]
}

async function imagesIn({ client, engine }: Host, names: readonly string[]): Promise<NodeReport['images']> {
  const present = await client.images()
  const images: NodeReport['images'] = []
  for (const name of names) {
    const found = await engine.json<{ Id: string; Size: number }>(`/images/${name}/json`).catch((error: unknown) => {
      if (error instanceof NotFoundError) return null
      throw error
    })
    if (found === null) continue
    // podman puts "localhost/" before a name without a registry.
    const id = present.find(one =>
      one.names.some(tag => [familiarName(name), `localhost/${name}`].includes(familiarName(tag)))
    )?.id
    const hasDigest = present.some(({ digests, names: tags }) =>
      digests.includes(name) || tags.includes(copyTagOf(name) ?? '')
    )
    images.push({ name, id: found.Id, bytes: found.Size,
      own: hasDigest ? 'same' : id === undefined ? 'none' : found.Id.endsWith(id) ? 'same' : 'other' })
  }
  return images
}
