// Combines an image's configuration with a task's own settings, by Docker's rules of precedence: entrypoint,
// environment, user, working directory, volumes, stop signal and health check.
import { constants } from 'node:os'
import { z } from 'zod'
import { UsageError } from '../../../base/errors.ts'
import { parseSignal } from '../../../base/signals.ts'
import { HEALTH_DEFAULTS, type HealthCheck, isChecked } from '../../../cluster/services/rows.ts'
import type { TaskSpec } from '../tasks/views.ts'

const words = z.array(z.string()).nullish()
const ns = z.number().nullish()
const healthcheck = z.object({ Test: words, Interval: ns, Timeout: ns, StartPeriod: ns, Retries: z.number().nullish() })
const rawConfig = z.object({ config: z.object({ Healthcheck: healthcheck }) })

/** The output of `podman image inspect`; times are in nanoseconds. */
export const imageFacts = z.object({
  Id: z.string(),
  RepoDigests: words,
  RepoTags: words,
  Architecture: z.string().nullish(),
  Os: z.string().nullish(),
  Config: z.object({
    Entrypoint: words, Cmd: words, Env: words, User: z.string().nullish(), WorkingDir: z.string().nullish(),
    StopSignal: z.string().nullish(), Volumes: z.record(z.string(), z.unknown()).nullish(),
    Labels: z.record(z.string(), z.string()).nullish(), ExposedPorts: z.record(z.string(), z.unknown()).nullish(),
  }).nullish(),
  Healthcheck: healthcheck.nullish(),
})
export type ImageFacts = z.output<typeof imageFacts>

/** podman reports the health check only of images in Docker's format, but OCI images have one too. */
export function withRawConfig(facts: ImageFacts, config: unknown): ImageFacts {
  return { ...facts, Healthcheck: facts.Healthcheck ?? rawConfig.safeParse(config).data?.config.Healthcheck }
}

const NS_PER_MS = 1_000_000
/** Keeps health checks from overloading a host. */
const INTERVAL_MIN_MS = 100
/** Seven days, as in requests. A timer cannot wait longer than 24 days. */
export const HEALTH_TIME_MS_MAX = 604_800_000
export const IMAGE_VOLUMES_MAX = 256
/** The limit for the image's labels, and for its exposed ports, in a task's record, which is saved at each change. */
export const IMAGE_SHOWN_BYTES_MAX = 16_384

/**
 * The task's spec, with the image's settings wherever the task specifies none.
 * @param rootfs where the image is mounted
 * @throws UsageError if neither names a command, or the image declares too many volumes
 */
export function inImage(spec: TaskSpec, image: ImageFacts, rootfs: string): TaskSpec {
  const { Cmd, Entrypoint, Env, User, Volumes, WorkingDir } = image.Config ?? {}
  const given = spec.entrypoint ?? Entrypoint ?? []
  // As in Docker, [""] means no entrypoint.
  const entrypoint = given.length === 1 && given[0] === '' ? [] : given
  // The image's command belongs to its own entrypoint.
  const args = spec.command.length > 0 || spec.entrypoint !== undefined ? spec.command : Cmd ?? []
  const command = [...entrypoint, ...args]
  if (command.length === 0) {
    throw new UsageError(`no command specified: image ${spec.imageName ?? spec.image} has no default command; `
      + 'specify one after the image name')
  }
  const taken = new Set((spec.mounts ?? []).map(({ target }) => target))
  const volumes = Object.keys(Volumes ?? {}).map(target => target.replace(/(?<=.)\/+$/, ''))
    .filter(target => !taken.has(target)).map(target => ({ type: 'volume' as const, target }))
  if (volumes.length > IMAGE_VOLUMES_MAX) {
    throw new UsageError(`the image ${spec.imageName ?? spec.image} declares ${volumes.length} volumes; `
      + `rebuild it with at most ${IMAGE_VOLUMES_MAX}`)
  }
  const mounts = [...spec.mounts ?? [], ...volumes]
  return {
    ...spec, command, rootfs, runtime: 'crun',
    env: [...(Env ?? []).filter(entry => !spec.envUnset?.includes(entry.split('=', 1)[0]!)), ...spec.env],
    user: spec.user ?? (User || undefined),
    workdir: spec.workdir ?? (WorkingDir || undefined),
    mounts: mounts.length === 0 ? undefined : mounts,
    health: mergedHealth(spec.health, spec.noHealthcheck === true ? undefined : healthOf(image)),
    unpacked: { id: image.Id, stopSignal: signalNumber(image.Config?.StopSignal ?? ''),
      entrypointWords: entrypoint.length, ...shownOf(image) },
  }
}

function shownOf({ Config }: ImageFacts): { labels: Record<string, string>; exposedPorts: string[] } {
  const ports = Object.keys(Config?.ExposedPorts ?? {}).map(key => key.includes('/') ? key : `${key}/tcp`)
  return { labels: Object.fromEntries(shortestOf(Object.entries(Config?.Labels ?? {}))),
    exposedPorts: shortestOf([...new Set(ports)].filter(key => /^\d{1,5}\//.test(key))) }
}

/** Leaves out the longest entries, so that the rest fits into IMAGE_SHOWN_BYTES_MAX. */
function shortestOf<T>(entries: readonly T[]): T[] {
  let totalBytes = 0
  return entries.map(entry => ({ entry, bytes: Buffer.byteLength(JSON.stringify(entry)) }))
    .sort((a, b) => a.bytes - b.bytes)
    .filter(({ bytes }) => (totalBytes += bytes) <= IMAGE_SHOWN_BYTES_MAX)
    .map(({ entry }) => entry)
}

/** An image with an unknown or empty signal is stopped with SIGTERM. */
export function signalNumber(text: string): number {
  return parseSignal(text) ?? constants.signals.SIGTERM
}

/** Each given value replaces that of the image. A given command or port replaces the image's command. */
function mergedHealth(given: Partial<HealthCheck> | undefined, inherited: HealthCheck | undefined,
): HealthCheck | undefined {
  if (given === undefined) return inherited !== undefined && isChecked(inherited) ? inherited : undefined
  const own = { ...HEALTH_DEFAULTS, ...given }
  const { command, tcpPort } = isChecked(own) ? own : inherited ?? own
  return { ...HEALTH_DEFAULTS, ...inherited, ...given, command, tcpPort }
}

/** Values that are not positive mean the default. An image may set times without a command. */
function healthOf({ Healthcheck }: ImageFacts): HealthCheck | undefined {
  if (Healthcheck == null) return undefined
  const [kind = 'NONE', ...rest] = Healthcheck.Test ?? []
  const ms = (time: number | null | undefined, other: number): number =>
    time != null && time > 0 ? Math.min(time / NS_PER_MS, HEALTH_TIME_MS_MAX) : other
  const retries = Healthcheck.Retries ?? 0
  return {
    command: kind === 'NONE' || rest.length === 0 ? [] : kind === 'CMD-SHELL' ? ['/bin/sh', '-c', ...rest] : rest,
    tcpPort: null,
    intervalMs: Math.max(INTERVAL_MIN_MS, ms(Healthcheck.Interval, HEALTH_DEFAULTS.intervalMs)),
    timeoutMs: ms(Healthcheck.Timeout, HEALTH_DEFAULTS.timeoutMs),
    startPeriodMs: ms(Healthcheck.StartPeriod, 0),
    retries: Number.isSafeInteger(retries) && retries > 0 ? retries : HEALTH_DEFAULTS.retries,
  }
}

export function hasHealthcheck(image: ImageFacts): boolean {
  return isChecked(healthOf(image) ?? HEALTH_DEFAULTS)
}

/** The binfmt_misc names of the interpreters for other architectures. */
const EMULATORS: Readonly<Record<string, string>> = {
  amd64: 'x86_64', arm64: 'aarch64', arm: 'arm', 386: 'i386', ppc64le: 'ppc64le', s390x: 's390x', riscv64: 'riscv64',
}
/** Go's architecture names, by Node's. */
const HOSTS: Readonly<Record<string, string>> = { x64: 'amd64', ia32: '386', ppc64: 'ppc64le' }
/** These need no emulator, but the daemon's unit must allow their system calls: docs/how-to/install.md. */
const ALSO: Readonly<Record<string, string>> = { amd64: '386', arm64: 'arm' }

/**
 * Why this host cannot run the image's programs; null if it can.
 * @param isThere whether a file exists
 */
export function platformFault({ Architecture, Os }: ImageFacts, host: string, isThere: (path: string) => boolean,
): string | null {
  const own = HOSTS[host] ?? host
  const theirs = Architecture || own
  const isLinux = (Os || 'linux') === 'linux'
  if (isLinux && (theirs === own || theirs === ALSO[own])) return null
  if (isLinux && isThere(`/proc/sys/fs/binfmt_misc/qemu-${EMULATORS[theirs] ?? theirs}`)) return null
  return `The requested image's platform (${Os || 'linux'}/${theirs}) does not match the detected host platform (linux/${own})`
}
