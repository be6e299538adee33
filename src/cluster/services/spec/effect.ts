// Specifications are compared by their effect. Clients sort lists, fill in defaults and respell names, and none of that
// may replace a task.
import { isDeepStrictEqual } from 'node:util'
import { parseSignal } from '../../../base/signals.ts'
import { compareText } from '../../../base/text.ts'
import { filesOf } from '../../secrets/rows.ts'
import type { ServiceSpec, ServiceTemplate } from '../rows.ts'
import { parseDevice } from './devices.ts'
import { isDockerSocketMount } from './docker-socket.ts'
import { familiarName, fullName } from './image-names.ts'
import { cleanPath } from './mounts.ts'

/**
 * The options whose change replaces no task. The last two apply to tasks that start later: releases below level 8 ignored
 * them in stack files, so the first deployment of an unchanged file after an upgrade adds them.
 */
export const LIVE_OPTIONS = ['nearest', 'onNodeLoss', 'openStdin', 'envUnset'] as const

export function liveOptionsOf(task: ServiceTemplate): Pick<ServiceTemplate, typeof LIVE_OPTIONS[number]> {
  return Object.fromEntries(LIVE_OPTIONS.map(name => [name, task[name]]))
}

/** A text that is equal for two templates exactly when their tasks behave alike. */
export function effectOf(template: ServiceTemplate): string {
  const { configs, identity: _, pullsTag: _pullsTag, secrets, ...task } = template
  const { entrypoint, hosts = [], image, imageName, mounts = [], resources, stopSignal } = task
  const hostName = (entry: string): string => entry.slice(0, entry.indexOf(':'))
  return canonical({
    ...withoutDefaults({
      ...task,
      ...Object.fromEntries(LIVE_OPTIONS.map(name => [name, undefined])),
      image: image && fullName(image),
      imageName: imageName && familiarName(imageName.replace(/@.*/, '')),
      stopSignal: stopSignal && parseSignal(stopSignal),
      dockerApi: mounts.some(isDockerSocketMount) && (task.dockerApi ?? 'read-only'),
      // The order matters only among the addresses of one name.
      hosts: hosts.toSorted((a, b) => compareText(hostName(a), hostName(b))),
      env: setOf(task.env),
      capAdd: setOf(task.capAdd),
      capDrop: setOf(task.capDrop),
      devices: setOf(task.devices?.map(parseDevice)),
      groups: setOf(task.groups),
      permittedAddresses: setOf(task.permittedAddresses),
      constraints: setOf(task.constraints.map(text => text.trim().replace(/\s*(==|!=)\s*/, '$1'))),
      networks: setOf(task.networks.map(({ aliases, id }) => [id, setOf(aliases)])),
      files: setOf(filesOf({ secrets, configs })),
      mounts: setOf(
        mounts.map(({ mode, source, ...mount }) => ({
          ...withoutDefaults(mount),
          mode,
          source: source?.startsWith('/') === true ? cleanPath(source) : source,
        })),
      ),
      resources: withoutDefaults({ ...resources, ulimits: setOf(resources?.ulimits) }),
    }),
    // An empty one overrides that of the image.
    entrypoint,
  })
}

export function hasSameTasks(a: ServiceTemplate, b: ServiceTemplate): boolean {
  return a === b || effectOf(a) === effectOf(b)
}

/** By the ID of the network. They are not part of the effect on tasks. */
export function chosenVipsOf({ networks }: Pick<ServiceTemplate, 'networks'>): Map<string, string> {
  return new Map(networks.flatMap(({ id, vip }) => vip === undefined ? [] : [[id, vip]]))
}

export function hasSameEffect(a: ServiceSpec, b: ServiceSpec): boolean {
  const settingsOf = (
    { ports, submitted: _submitted, task, ...settings }: ServiceSpec,
  ) => [settings, setOf(ports), chosenVipsOf(task), liveOptionsOf(task)]
  return isDeepStrictEqual(settingsOf(a), settingsOf(b)) && hasSameTasks(a.task, b.task)
}

/** Whether two specifications are also written alike. What a manager records about them does not count. */
export function isSameSpec(a: ServiceSpec, b: ServiceSpec): boolean {
  const written = (
    { submitted: _submitted, task: { identity: _identity, ...task }, ...settings }: ServiceSpec,
  ) => [settings, task]
  return canonical(written(a)) === canonical(written(b))
}

/** Without the fields that are absent, false, 0 or empty. */
export function withoutDefaults<T extends object>(fields: T): Partial<T> {
  const isSet = (value: unknown): boolean =>
    typeof value === 'object' && value !== null ? hasField(value) : Boolean(value)
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => isSet(value))) as Partial<T>
}

/** It stops at the first one, because a map of labels can have thousands. */
function hasField(fields: object): boolean {
  return Object.keys(fields).some(key => (fields as Record<string, unknown>)[key] != null)
}

function setOf(entries: readonly unknown[] = []): string[] {
  return [...new Set(entries.map(canonical))].sort()
}

/** JSON with sorted keys. */
function canonical(value: unknown): string {
  return JSON.stringify(value, (_, item: unknown) =>
    typeof item !== 'object' || item === null || Array.isArray(item)
      ? item
      : Object.fromEntries(Object.entries(item).sort(([a], [b]) => compareText(a, b))))
}

/** Whether a task of one template could stand for one of the other, on a node that both allow. */
export function differsOnlyInPlacement(a: ServiceTemplate, b: ServiceTemplate): boolean {
  const anywhere = (task: ServiceTemplate): ServiceTemplate => ({ ...task, constraints: [], placementPrefs: undefined,
    maxReplicasPerNode: undefined })
  return hasSameTasks(anywhere(a), anywhere(b))
}
