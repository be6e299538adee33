// The steps that change the host's forwarding settings. Each change is recorded before it is made, and forwarding is
// on only behind the filters.
import { isDeepStrictEqual } from 'node:util'
import type { Family } from '../../../base/ip.ts'
import { sysctlName, type SysctlPath } from '../../../kernel/device/sysctl.ts'
import { bridgesOf, type HostFacts } from './facts.ts'
import { FORWARDING_TABLES, forwardingOf, type ForwardingPlan, forwardingRules, isRouter } from './forwarding-plan.ts'
import type { HostRecord, RouterRole } from './record.ts'
import type { Step } from './step.ts'
import { removeTable, type StepContext, writeTable } from './steps.ts'

type Context = StepContext & Readonly<{ record: HostRecord }>

const GLOBAL: SysctlPath = ['ipv6', 'conf', 'all', 'forwarding']
/** Of accept_ra: also while forwarding is on. */
const ACCEPT_ALWAYS = 2

/** @param filters the steps that write the filters of all features in this family */
export function forwardingSteps(
  context: Context,
  host: HostFacts,
  family: Family,
  plan: ForwardingPlan,
  filters: readonly Step[],
  why: string,
): Step[] {
  const { kernel, record } = context
  const owner = { feature: 'forwarding', family } as const
  const table = FORWARDING_TABLES[family]
  const closing = closingSteps(context, family, plan)
  if (plan.devices.length === 0 && plan.global !== 'on')
    return [...closing, removeTable(context, owner, table, closing)]

  const guards = [
    writeTable(context, owner, {
      table,
      commands: forwardingRules(host, family, plan),
      why: 'drops the forwarded traffic that is not for tapmesh, as the host did before',
    }),
    ...filters,
  ]
  // A table that is only outdated still filters, and closing would cut all connections.
  const isFiltered = async (): Promise<boolean> => {
    const tables = await kernel.tables()
    return guards.every(({ name }) => (tables.get(name)?.rules ?? 0) > 0)
  }
  const closed = { devices: [], global: plan.guests.length > 0 ? 'left' : 'off', guests: [] } as const
  const failSafe = closingSteps(context, family, closed).map((step): Step => ({
    ...step,
    stage: 'guard',
    why: 'its filter is missing',
    isDone: async () => await isFiltered() || step.isDone(),
  }))
  const common = { ...owner, stage: 'open', kind: 'sysctl', after: guards } as const
  const opening = plan.devices.map((device): Step => ({
    ...common,
    name: `${sysctlName(forwardingOf(device, family))}=1`,
    why: `forwards the packets of ${why}`,
    isDone: () => kernel.readSysctl(forwardingOf(device, family)) !== 0,
    run() {
      setOpened(record, family, device, true)
      kernel.writeSysctl(forwardingOf(device, family), 1)
    },
  }))
  if (plan.global === 'on') {
    opening.push({
      ...common,
      name: `${sysctlName(GLOBAL)}=1`,
      why: `forwards the packets of ${why}, which Linux before 6.17 cannot limit to single interfaces`,
      isDone() {
        const { bridges = null, roles = null } = record.value.globalIpv6 ?? {}
        return bridges !== null && roles === null && kernel.readSysctl(GLOBAL) === 1
      },
      run() {
        const { bridges = null, roles = null } = record.value.globalIpv6 ?? {}
        record.update({ globalIpv6: { bridges: bridges ?? bridgesOf(host), roles } })
        switchGlobal(context, 1)
      },
    })
  }
  return [...closing, guards[0]!, ...failSafe, ...opening]
}

function closingSteps(context: Context, family: Family, plan: ForwardingPlan): Step[] {
  const { kernel, record } = context
  const common = { feature: 'forwarding', family, stage: 'close', kind: 'sysctl', isRemoval: true, after: [] } as const
  const why = 'no longer needed'
  const steps = record.value.opened[family].filter(device => !plan.devices.includes(device)).map((device): Step => ({
    ...common,
    name: `${sysctlName(forwardingOf(device, family))}=1`,
    why,
    isDone: () => !record.value.opened[family].includes(device),
    run() {
      // A program that has enabled net.ipv4.ip_forward meanwhile has enabled this setting too.
      const isTakenOver = family === 4 && isRouter(kernel.readSysctl, 4, record.value)
      if (!isTakenOver) kernel.writeSysctl(forwardingOf(device, family), 0)
      setOpened(record, family, device, false)
    },
  }))
  if (family === 4 || plan.global === 'on' || record.value.globalIpv6 === null) return steps
  return [...steps, {
    ...common,
    name: `${sysctlName(GLOBAL)}=1`,
    why,
    isDone: () => record.value.globalIpv6 === null,
    run() {
      if (plan.global === 'off' && !isRouter(kernel.readSysctl, 6, record.value)) switchGlobal(context, 0)
      record.update({ globalIpv6: null })
    },
  }]
}

/** An interface keeps its settings when it is renamed, so the record must follow it. */
export async function followRenames({ kernel, record }: Pick<Context, 'kernel' | 'record'>): Promise<void> {
  const { indexes: earlier, opened } = record.value
  const names = new Map<string, string>()
  const indexes: Record<string, number> = {}
  for (const name of new Set([...opened[4], ...opened[6]])) {
    const link = (Object.hasOwn(earlier, name) ? await kernel.link(earlier[name]!) : null) ?? await kernel.link(name)
    names.set(name, link?.name ?? name)
    if (link !== null) indexes[link.name] = link.index
  }
  const renamed = (family: Family): string[] => [...new Set(opened[family].map(name => names.get(name)!))].sort()
  const patch = { indexes, opened: { 4: renamed(4), 6: renamed(6) } }
  record.update(isDeepStrictEqual(patch, { indexes: earlier, opened }) ? {} : patch)
}

function setOpened(record: HostRecord, family: Family, device: string, isOpened: boolean): void {
  const { opened } = record.value
  const others = opened[family].filter(one => one !== device)
  record.update({ opened: { ...opened, [family]: isOpened ? [...others, device].sort() : others } })
}

/**
 * Switches IPv6 forwarding and keeps the role of each interface. By itself, all.forwarding=1 turns them into routers,
 * which deletes the default routes from router advertisements and ignores further ones. Only the setting for `all`
 * decides whether packets are forwarded.
 */
function switchGlobal({ kernel, record }: Context, value: 0 | 1): void {
  const set = (device: string, knob: 'forwarding' | 'accept_ra', wanted: number): void => {
    const path = ['ipv6', 'conf', device, knob] as const
    if ((kernel.readSysctl(path) ?? wanted) !== wanted) kernel.writeSysctl(path, wanted)
  }
  const readRole = (device: string): RouterRole[] => {
    const forwarding = kernel.readSysctl(['ipv6', 'conf', device, 'forwarding'])
    const acceptRa = kernel.readSysctl(['ipv6', 'conf', device, 'accept_ra'])
    return forwarding === null || acceptRa === null ? [] : [{ device, forwarding, acceptRa }]
  }
  const { bridges, roles: interrupted } = record.value.globalIpv6!
  // An interface that has appeared during an interrupted switch may have inherited the role of a router.
  const roles = kernel.deviceNames().flatMap(readRole).map(role =>
    interrupted === null ? role : interrupted.find(({ device }) => device === role.device) ?? { ...role, forwarding: 0 }
  )
  record.update({ globalIpv6: { bridges, roles } })
  const listeners = roles.filter(({ acceptRa, forwarding }) => acceptRa === 1 && forwarding === 0)
  for (const { device } of listeners) set(device, 'accept_ra', ACCEPT_ALWAYS)
  set('all', 'forwarding', value)
  set('default', 'forwarding', 0)
  for (const { device, forwarding } of roles) set(device, 'forwarding', forwarding)
  for (const { acceptRa, device } of listeners) set(device, 'accept_ra', acceptRa)
  record.update({ globalIpv6: { bridges, roles: null } })
}
