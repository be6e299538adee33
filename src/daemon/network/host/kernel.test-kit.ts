// A model of the host's kernel for tests of the reconciler, with the side effects that make the order of changes matter.
import { familyOf } from '../../../base/ip.ts'
import { type HostChanges, NO_CHANGES } from './record.ts'
import { routeText, ruleText } from './text.ts'

const DEFAULTS = {
  ipv4: { accept_local: 0, forwarding: 0, route_localnet: 0, rp_filter: 0 },
  ipv6: { accept_ra: 1, accept_redirects: 1, addr_gen_mode: 0, disable_ipv6: 0, force_forwarding: 0, forwarding: 0 },
}
const ANY_PACKET = { protocol: null, port: null, lastPort: null, sourcePort: null, source: null, destination: null,
  suppressedPrefix: null, origin: 2, isPlain: true }

/** @param beforeChange may throw */
export function memoryRecord(beforeChange = () => {}) {
  return {
    value: NO_CHANGES,
    update(patch: Partial<HostChanges>) {
      if (Object.keys(patch).length > 0) beforeChange()
      this.value = { ...this.value, ...patch }
    },
  }
}

export class ModelKernel {
  links = new Map()
  addressList = []
  routeList = []
  ruleList = [4, 6].flatMap(family =>
    [[0, 255], [32_766, 254]]
      .map(([priority, table]) => ({ ...ANY_PACKET, family, priority, table }))
  )
  /** By label. */
  nft = new Map()
  settings = new Map()
  /** Called before and after each change through the interface of the reconciler. The first may throw. */
  beforeChange = (_what: string) => {}
  afterChange = (_what: string) => {}
  onChange = null
  missingModules = new Set()
  #serial = 0

  /** @param linux "6.1" lacks force_forwarding, and "ipv4" lacks IPv6 */
  constructor(linux = '6.17') {
    const { force_forwarding: _, ...before617 } = DEFAULTS.ipv6
    const defaults = { ipv4: DEFAULTS.ipv4,
      ...linux !== 'ipv4' && { ipv6: linux === '6.1' ? before617 : DEFAULTS.ipv6 } }
    for (const name of ['all', 'default']) this.settings.set(name, structuredClone(defaults))
    this.addLink('lo', null, ['127.0.0.1/8', '::1/128'])
    this.addLink('eth0', null, ['192.0.2.10/24', '2001:db8::10/64'])
  }

  /** As another program does it: with routes to the subnets of its addresses. */
  addLink(name: string, kind: string | null, cidrs: string[] = []) {
    if (this.links.has(name)) return
    const index = ++this.#serial
    this.links.set(name, { index, name, kind, mtu: 1500, mac: null, up: cidrs.length > 0 })
    this.settings.set(name, structuredClone(this.settings.get('default')))
    for (const cidr of cidrs.filter(one => familyOf(one) === 4 || this.settings.get(name).ipv6 !== undefined)) {
      this.#address(index, cidr)
      if (name !== 'lo') this.routeList.push({ destination: cidr, device: index, table: 254, source: null })
    }
  }

  removeLink(name: string) {
    this.#strip(this.links.get(name)?.index, [4, 6], true)
    this.links.delete(name)
    this.settings.delete(name)
  }

  rename(name: string, newName: string) {
    this.links.set(newName, { ...this.links.get(name), name: newName }).delete(name)
    this.settings.set(newName, this.settings.get(name)).delete(name)
  }

  setUp(name: string, up: boolean) {
    const link = this.links.get(name)
    link.up = up
    if (up) return
    this.#strip(link.index, [4], false)
    this.#strip(link.index, [6], true)
  }

  setSysctl([family, , device, knob], value: number) {
    const settings = this.settings.get(device)?.[family]
    if (settings?.[knob] === undefined) return
    const spreads = device === 'all' && knob === 'forwarding' && (family === 'ipv6' || settings[knob] !== value)
    settings[knob] = value
    if (knob === 'disable_ipv6' && value === 1) this.#strip(this.links.get(device).index, [6], true)
    if (spreads) { for (const other of this.settings.values()) other[family].forwarding = value }
  }

  /** One line for each object, sorted. */
  describe(): string[] {
    const nameOf = (index: number) => [...this.links.values()].find(link => link.index === index).name
    return [
      ...[...this.links.values()].map(link =>
        `link ${JSON.stringify(link, Object.keys(link).filter(key => key !== 'index').sort())}`
      ),
      ...this.addressList.map(({ address, index, prefix }) => `address ${address}/${prefix} ${nameOf(index)}`),
      ...this.routeList.map(route => `route ${routeText({ ...route, deviceName: nameOf(route.device) })}`),
      ...this.ruleList.map(rule => `rule ${rule.family} ${ruleText(rule)}`),
      ...[...this.nft].map(([label, { rules }]) => `table ${label} ${JSON.stringify(rules)}`),
      ...[...this.settings].flatMap(([device, families]) =>
        Object.entries(families).flatMap(([family, knobs]) =>
          Object.entries(knobs).map(([knob, value]) => `sysctl ${family}.${device}.${knob}=${value}`)
        )
      ),
    ].sort()
  }

  deviceNames = () => [...this.links.keys()]
  link = async which =>
    structuredClone([...this.links.values()].find(one => one.name === which || one.index === which)) ?? null
  addresses = async () => [...this.addressList]
  leasedAddresses = async () => []
  routes = async family => this.routeList.filter(({ destination }) => familyOf(destination) === family)
  rules = async family => this.ruleList.filter(rule => rule.family === family)
  hasRedirect = async index => (await this.link(index)).hasRedirect === true
  readSysctl = ([family, , device, knob]) => this.settings.get(device)?.[family]?.[knob] ?? null
  tables = async () =>
    new Map([...this.nft].map(([label, { fingerprint, rules }]) => [label, { fingerprint, rules: rules.length }]))
  watch = onChange => (this.onChange = onChange, () => this.onChange = null)
  probeModules = async () => {}
  close = () => {}

  writeSysctl = (path, value) => this.#change(`sysctl ${path.join('.')}=${value}`, () => this.setSysctl(path, value))
  createPlaceholder = name => this.#change(`create ${name}`, () => this.addLink(name, 'tun'))
  deleteLink = async name => this.#change(`delete ${name}`, () => this.removeLink(name))
  setLink = async ({ name }, { up, ...settings }) => this.#change(`set ${name}`, () => {
    Object.assign(this.links.get(name), settings)
    this.setUp(name, up)
  })
  addRedirect = async index => this.#change('redirect', () => this.#linkAt(index).hasRedirect = true)
  addAddress = async (index, cidr) => this.#change(`address ${cidr}`, () => this.#address(index, cidr))
  deleteAddress = async (index, cidr) => this.#change(`no address ${cidr}`, () => {
    this.addressList = this.addressList.filter(one => one.index !== index || `${one.address}/${one.prefix}` !== cidr)
    this.routeList = this.routeList.filter(({ source }) => source !== cidr.split('/')[0])
  })
  putRoute = async ({ source = null, table = 254, ...route }) => this.#change(`route ${route.destination}`, () => {
    if (!this.#linkAt(route.device).up) throw new Error('ENETDOWN')
    this.#checkFamily(route.device, route.destination)
    this.#removeRoute({ ...route, table })
    this.routeList.push({ ...route, source, table })
  })
  deleteRoute = async route => this.#change(`no route ${route.destination}`, () => this.#removeRoute(route))
  addRule = async rule => this.#change(`rule ${ruleText(rule)}`, () => this.ruleList.push({ ...ANY_PACKET, ...rule }))
  deleteRule = async rule => this.#change(`no rule ${ruleText(rule)}`, () => {
    this.ruleList = this.ruleList.filter(one => one.family !== rule.family || ruleText(one) !== ruleText(rule))
  })
  changeNft = async commands => {
    const { family, name } = commands[0].add.table
    const label = `${family} ${name}`
    this.#change(`nft ${label}`, () => {
      const isRemoved = ({ chain }) =>
        commands.some(one => one.delete?.table || one.flush?.table || one.flush?.chain?.name === chain)
      const rules = [...this.nft.get(label)?.rules.filter(rule => !isRemoved(rule)) ?? [],
        ...commands.flatMap(({ add }) => add?.rule ?? [])]
      if (commands.at(-1).delete !== undefined) this.nft.delete(label)
      else this.nft.set(label, { rules, fingerprint: String(++this.#serial) })
    })
  }

  #change(what: string, make: () => unknown) {
    this.beforeChange(what)
    make()
    this.afterChange(what)
  }

  #removeRoute({ destination, metric, table }) {
    this.routeList = this.routeList
      .filter(one => one.destination !== destination || one.table !== table || one.metric !== metric)
  }

  #linkAt(index: number) {
    return [...this.links.values()].find(link => link.index === index)
  }

  #checkFamily(index: number, address: string) {
    const isOff = this.settings.get(this.#linkAt(index).name).ipv6?.disable_ipv6 !== 0
    if (familyOf(address) === 6 && isOff) throw new Error('EACCES')
  }

  #address(index: number, cidr: string) {
    this.#checkFamily(index, cidr)
    const [address, prefix] = cidr.split('/')
    if (this.addressList.some(one => one.index === index && one.address === address)) return
    this.addressList.push({ index, address, prefix: Number(prefix) })
  }

  #strip(index: number, families: number[], withAddresses: boolean) {
    const stays = (device: number, text: string) => device !== index || !families.includes(familyOf(text))
    this.routeList = this.routeList.filter(({ destination, device }) => stays(device, destination))
    if (withAddresses)
      this.addressList = this.addressList.filter(({ address, index: device }) => stays(device, address))
  }
}
