// Turns the plan of a feature into steps.
import { NotFoundError } from '../../../base/errors.ts'
import { type Family, familyOf } from '../../../base/ip.ts'
import { nextTurn } from '../../../base/next-turn.ts'
import { type DeviceKnob, sysctlName, type SysctlPath } from '../../../kernel/device/sysctl.ts'
import { ENETDOWN, ENODEV } from '../../../kernel/constants.ts'
import type { Link } from '../../../kernel/netlink/link.ts'
import { MAIN_TABLE, type RouteSpec } from '../../../kernel/netlink/route.ts'
import type { RuleSpec } from '../../../kernel/netlink/rule.ts'
import { ignoring } from '../../../kernel/node-error.ts'
import { isLoopRoute, type LoopPlan, loopRoutes } from './bound-clients.ts'
import type { HostFacts, HostRoute } from './facts.ts'
import type { HostKernel, LinkPlan } from './kernel.ts'
import { type ChainDigests, chainDigests, changedChains } from './nft-changes.ts'
import type { NftTable } from './nft-rules.ts'
import type { DevicePlan, FeatureName, HostPlan, Obsolete, TablePlan } from './plan.ts'
import type { Step } from './step.ts'
import { routeText, ruleText } from './text.ts'

export type StepContext = Readonly<{
  kernel: HostKernel
  /** As of the last change. */
  host(): Promise<HostFacts>
  /** By table: the transaction that this daemon wrote last, and the fingerprint that it left. */
  written: Map<string, Readonly<{ text: string; chains: ChainDigests; fingerprint: string }>>
}>

export type Owner = Readonly<{ feature: FeatureName; family: Family }>

const OBSOLETE = 'no longer needed'

/** @returns all steps, and those among them that write filters */
export function stepsOf(context: StepContext, owner: Owner, plan: HostPlan): { steps: Step[]; filters: Step[] } {
  const { devices = [], obsolete = {}, rules = [], tables = [] } = plan
  const write = (role: TablePlan['role']): Step[] =>
    tables.filter(table => table.role === role).map(table => writeTable(context, owner, table))
  const filters = write('filter')
  const deviceSteps = devices.flatMap(one =>
    configureDevice(context, owner, one, one.needsFilters === true ? filters : [])
  )
  // Only ::1 depends on the tc filter.
  const entries = write('entry').map(step => ({ ...step,
    after: deviceSteps.filter(({ kind }) => kind !== 'tc filter') })
  )
  const tableSteps = [...filters, ...write(undefined), ...entries]
  // A rule or a route may serve traffic until the tables have taken over.
  const ruleSteps = rules.map(({ why, ...rule }): Step => ({
    ...owner,
    stage: 'rules',
    kind: 'rule',
    name: ruleText(rule),
    why,
    after: tableSteps,
    isDone: () => hasRule(context, owner.family, rule),
    run: () => context.kernel.addRule({ ...rule, family: owner.family }),
  }))
  const steps = [
    ...tableSteps,
    ...deviceSteps,
    ...ruleSteps,
    ...plan.loops === undefined ? [] : [setLoopRoutes(context, owner, plan.loops, tableSteps)],
    ...removeObsolete(context, owner, obsolete, [...tableSteps, ...ruleSteps]),
  ]
  return { steps, filters }
}

export function writeTable({ kernel, written }: StepContext, owner: Owner, plan: TablePlan): Step {
  const { cleanup = [], commands, role, table, why } = plan
  const chains = chainDigests(commands)
  const text = [...chains.values()].join()
  /** The last write, unless another program has changed the table since. */
  const intact = async () => {
    const last = written.get(table.label)
    return last && last.fingerprint === (await kernel.tables()).get(table.label)?.fingerprint ? last : undefined
  }
  return {
    ...tableFields(owner, table),
    stage: role === 'entry' ? 'entries' : 'tables',
    why,
    contents: text,
    after: [],
    isDone: async () => written.get(table.label)?.text === text && await intact() !== undefined,
    async run() {
      const writeAll = (): Promise<void> => kernel.changeNft([...commands, ...cleanup])
      const last = plan.isIncremental === true ? await nextTurn().then(intact) : undefined
      if (last === undefined) await writeAll()
      else await kernel.changeNft([...changedChains(table, commands, last.chains, chains), ...cleanup]).catch(writeAll)
      const state = (await kernel.tables()).get(table.label)
      // Another program may have flushed the table meanwhile.
      const isWhole = state?.rules === commands.filter(({ add }) => 'rule' in Object(add)).length
      if (isWhole) written.set(table.label, { text, chains, fingerprint: state.fingerprint })
      else written.delete(table.label)
    },
  }
}

export function removeTable({ kernel }: StepContext, owner: Owner, table: NftTable, after: readonly Step[]): Step {
  return {
    ...tableFields(owner, table),
    stage: 'table removals',
    why: OBSOLETE,
    isRemoval: true,
    after,
    isDone: async () => !(await kernel.tables()).has(table.label),
    run: () => kernel.changeNft(table.removal()),
  }
}

function tableFields(owner: Owner, table: NftTable): Pick<Step, 'feature' | 'family' | 'kind' | 'name'> {
  return { ...owner, ...table.family === 'inet' && { family: null }, kind: 'table', name: table.label }
}

/** Each step depends on the previous one. */
function configureDevice(context: StepContext, owner: Owner, plan: DevicePlan, filters: readonly Step[]): Step[] {
  const { kernel } = context
  const { link: linkPlan, name: device } = plan
  const steps: Step[] = []
  const add = (step: Omit<Step, keyof Owner | 'stage' | 'after'> & Partial<Pick<Step, 'family'>>): void =>
    void steps.push({ ...owner, stage: 'devices', device, after: steps.length > 0 ? steps.slice(-1) : filters,
      ...step })
  const existing = async (): Promise<Link> => {
    const link = await kernel.link(device)
    if (link === null) throw new NotFoundError(`interface ${device} was deleted`, { device })
    return link
  }

  if (linkPlan !== undefined) {
    add({
      family: null,
      kind: 'device',
      name: device,
      contents: JSON.stringify(linkPlan),
      why: plan.why,
      isDone: async () => hasSettings(await kernel.link(device), linkPlan),
      async run() {
        if (plan.isPlaceholder === true && await kernel.link(device) === null) kernel.createPlaceholder(device)
        await kernel.setLink(await existing(), linkPlan)
      },
    })
  }
  for (const [knob, value] of Object.entries(plan.sysctls ?? {})) {
    const path = [`ipv${owner.family}`, 'conf', device, knob as DeviceKnob] as SysctlPath
    if (kernel.readSysctl([path[0], 'conf', 'default', path[3]] as SysctlPath) === null) continue
    add({
      kind: 'sysctl',
      name: `${sysctlName(path)}=${value}`,
      why: plan.why,
      isDone: () => (kernel.readSysctl(path) ?? value) === value,
      run: () => kernel.writeSysctl(path, value),
    })
  }
  if (plan.addresses !== undefined) {
    const wanted = plan.addresses
    const present = async (): Promise<string[]> =>
      (await context.host()).addresses.filter(one => one.device === device && familyOf(one.address) === owner.family)
        .map(({ address, prefix }) => `${address}/${prefix}`)
    add({
      kind: 'address',
      name: `${wanted.join(' ')} dev ${device}`,
      why: plan.why,
      isDone: async () => (await present()).sort().join() === wanted.toSorted().join(),
      async run() {
        const { index } = await existing()
        // Removals come first, because the kernel removes an address together with the first one of its subnet.
        for (const cidr of await present()) if (!wanted.includes(cidr)) await kernel.deleteAddress(index, cidr)
        for (const cidr of wanted) await kernel.addAddress(index, cidr)
      },
    })
  }
  for (const { why, ...route } of plan.routes ?? []) {
    const { destination, source = null, table = MAIN_TABLE } = route
    add({
      kind: 'route',
      name: routeText({ destination, table, deviceName: device }),
      why,
      isDone: async () =>
        (await context.host()).routes[owner.family].some(one =>
          one.destination === destination && one.table === table && one.deviceName === device && one.source === source
        ),
      run: async () => kernel.putRoute({ ...route, device: (await existing()).index }),
    })
  }
  if (plan.redirectsLoopback === true) {
    add({
      kind: 'tc filter',
      name: `to ::1 dev ${device}`,
      why: 'redirects replies for or from ::1 to lo, the only device on which the kernel accepts them',
      isDone: async () => {
        const link = await kernel.link(device)
        return link !== null && kernel.hasRedirect(link.index)
      },
      run: async () => kernel.addRedirect((await existing()).index),
    })
  }
  return steps
}

/** One step for all interfaces, because the host is read again after each step. */
function setLoopRoutes(context: StepContext, owner: Owner, plan: LoopPlan, tables: readonly Step[]): Step {
  const { destinations, table } = plan
  const difference = async (): Promise<Record<'missing' | 'obsolete', RouteSpec[]>> => {
    const host = await context.host()
    const wanted = loopRoutes(host, owner.family, plan)
    const present = host.routes[owner.family].filter(route => route.table === table && isLoopRoute(route))
    const without = (routes: readonly RouteSpec[], others: readonly RouteSpec[]): RouteSpec[] => {
      const keys = new Set(others.map(one => `${one.destination} ${one.device}`))
      return routes.filter(one => !keys.has(`${one.destination} ${one.device}`))
    }
    return { missing: without(wanted, present), obsolete: without(present, wanted) }
  }
  return {
    ...owner,
    kind: 'route',
    name: `local ${
      routeText({ destination: destinations.join(', ') || 'routes', table, deviceName: null })
    } on each interface`,
    ...destinations.length === 0
      ? { stage: 'removals', why: OBSOLETE, isRemoval: true, after: [] }
      : { stage: 'rules', why: 'serves clients on this host that are bound to an interface', after: tables },
    isDone: async () => Object.values(await difference()).every(routes => routes.length === 0),
    async run() {
      const { missing, obsolete } = await difference()
      for (const route of obsolete) await context.kernel.deleteRoute(route).catch(ignoring(ENODEV))
      for (const route of missing) await context.kernel.putRoute(route).catch(ignoring(ENODEV, ENETDOWN))
    },
  }
}

function hasSettings(link: Link | null, { mac, mtu, noArp, up }: LinkPlan): boolean {
  return link?.up === up && link.mac === (mac ?? link.mac) && link.mtu === (mtu ?? link.mtu)
    && (noArp !== true || link.noArp === true)
}

/** A table goes last, because it may filter the traffic of the devices. */
function removeObsolete(context: StepContext, owner: Owner, obsolete: Obsolete, after: readonly Step[]): Step[] {
  const { kernel } = context
  const common = { ...owner, stage: 'removals', why: OBSOLETE, isRemoval: true } as const
  const rules: Step[] = []
  for (const rule of obsolete.rules ?? []) {
    rules.push({
      ...common,
      kind: 'rule',
      name: ruleText(rule),
      after: [...after, ...rules.slice(-1)],
      isDone: async () => !await hasRule(context, owner.family, rule),
      run: () => kernel.deleteRule({ ...rule, family: owner.family }),
    })
  }
  const routes = (obsolete.routes ?? []).map((route: HostRoute): Step => ({
    ...common,
    kind: 'route',
    name: routeText(route),
    after: [...after, ...rules.slice(-1)],
    isDone: async () => !(await context.host()).routes[owner.family].some(one => routeText(one) === routeText(route)),
    run: () => kernel.deleteRoute(route),
  }))
  const devices = (obsolete.devices ?? []).map((name): Step => ({
    ...common,
    family: null,
    kind: 'device',
    name,
    device: name,
    after: [],
    isDone: async () => !(await context.host()).deviceNames.has(name),
    run: () => kernel.deleteLink(name),
  }))
  const tables = (obsolete.tables ?? []).map(table => removeTable(context, owner, table, devices))
  return [...rules, ...routes, ...devices, ...tables]
}

async function hasRule(context: StepContext, family: Family, rule: RuleSpec): Promise<boolean> {
  return ruleTextsOf((await context.host()).rules[family]).has(ruleText(rule))
}

/** Each routed pod has a rule, so searching the list for each would take quadratic time. */
const ruleTexts = new WeakMap<readonly RuleSpec[], ReadonlySet<string>>()

function ruleTextsOf(rules: readonly RuleSpec[]): ReadonlySet<string> {
  if (!ruleTexts.has(rules)) ruleTexts.set(rules, new Set(rules.map(ruleText)))
  return ruleTexts.get(rules)!
}
