// Maps addresses to names, for the web UI's own descriptions of a packet's steps.
import type { Place, View } from '../model.ts'
import type { TraceStepView, TraceView } from '../../client.ts'
import { compareNames } from './format.ts'

export type Names = Readonly<{
  services: readonly string[]
  /** The address of a task or service, in a network that it shares with `beside`; '' if unknown. */
  addressOf(name: string, beside: string): string
  /** A task that `from` names or, without `from`, one in a network of `to`. Its `name` is '' if there is none. */
  senderOf(from: string, to: string): Readonly<{ name: string; label: string; node: string }>
  factsOf(traced: TraceView, index: number): { step: TraceStepView; from: string; to: string; peer: string; isTranslated: boolean }
}>

export function namesOf({ networks, nodes, services, tasks }: View): Names {
  const vnis = new Map([...networks].map(([name, { vni }]) => [name, vni]))
  const owners = new Map<string, string>()
  const addOwner = (name: string, { address, address6, network }: Place): void => {
    for (const one of [address, address6]) if (one !== undefined) owners.set(`${vnis.get(network)} ${one}`, name)
  }
  const places = new Map<string, { network: string; address: string }[]>()
  for (const { label, places: own } of tasks.values()) {
    places.set(label, [...own])
    for (const place of own) addOwner(label, place)
  }
  for (const [name, { vips }] of services) {
    places.set(name, [...vips])
    for (const place of vips) addOwner(name, place)
  }
  const byVtep = new Map([...nodes].flatMap(([name, { address, address6 = address }]) =>
    [[address, name], [address6, name]] as const))
  const who = (vni: number, end: string): string => {
    const [, address = end, port = ''] = /^([\d.]+)(:\d+)?$/.exec(end) ?? /^\[(.+)\](:\d+)$/.exec(end) ?? []
    const name = owners.get(`${vni} ${address}`) ?? byVtep.get(address)
    return name === undefined ? end : name + port
  }
  return {
    services: [...services.keys()].sort(compareNames),
    addressOf: (name, beside) => {
      const shared = places.get(beside)?.map(({ network }) => network)
      const own = (places.get(name) ?? []).filter(({ network }) => networks.get(network)?.isIngress === false)
      return (own.find(({ network }) => shared?.includes(network)) ?? own[0])?.address ?? ''
    },
    senderOf: (from, to) => {
      const there = (places.get(to) ?? [...places.values()].flat().filter(({ address }) => address === to))
        .map(({ network }) => network).filter(network => networks.get(network)?.isIngress === false)
      for (const [key, { label, node, places: own, service }] of tasks) {
        const isSender = from === '' ? label !== to && own.some(({ network }) => there.includes(network))
          : label === from || service === from
        if (isSender) return { name: key.split(' ')[0]!, label, node }
      }
      // Unless a task has that name, "client" is any external client.
      return { name: from === 'client' ? '' : from, label: from, node: '' }
    },
    factsOf: ({ steps }, index) => {
      const step = steps[index]!
      const end = step.isAnswer ? 'from' : 'to'
      return { step, from: who(step.vni, step.from), to: who(step.vni, step.to),
        peer: step.vtep === null ? '' : byVtep.get(step.vtep) ?? step.vtep,
        isTranslated: index > 0 && steps[index - 1]![end] !== step[end] }
    },
  }
}
