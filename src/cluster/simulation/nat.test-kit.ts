// Sites behind 1:1 NAT routers in the simulated network. All sites use the same private subnet.
import type { MeshAddress } from '../mesh/address.ts'
import type { Translator } from './fake-transport.test-kit.ts'

export type Site = { hasHairpin?: boolean; changesPorts?: boolean; isPrivateCut?: boolean }

export class NatSites implements Translator {
  /** By public address. */
  readonly hosts = new Map<string, Readonly<{ site: Site; local: string }>>()

  translate(from: MeshAddress, to: MeshAddress): ReturnType<Translator['translate']> {
    const sender = this.hosts.get(from.host)
    if (to.host.startsWith('172.30.')) {
      const [host] = [...this.hosts].find(([, { local, site }]) => site === sender?.site && local === to.host) ?? []
      if (host === undefined || sender!.site.isPrivateCut === true) return null
      return { source: { ...from, host: sender!.local }, destination: { ...to, host } }
    }
    if (sender === undefined) return { source: from, destination: to }
    if (this.hosts.get(to.host)?.site === sender.site && sender.site.hasHairpin !== true) return null
    return { source: sender.site.changesPorts === true ? { ...from, port: 40_000 } : from, destination: to }
  }
}
