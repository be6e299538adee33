// Services: their address and ports, how many of their tasks run and where, and why others do not.
import { useState } from 'preact/hooks'
import { SELF, type ServiceItem, type View } from '../model.ts'
import { addressesText, byName, compareNames } from './format.ts'
import { Command, serviceColour } from './marks.tsx'
import type { PacketState } from './following.ts'
import { ask } from './stream.ts'
import type { Words } from './words.ts'

type Parts = { view: View; words: Words; token: string; packet: PacketState }

export function Services({ packet, token, view, words }: Parts) {
  const lacks = ({ completed, running, wanted }: ServiceItem): boolean => running + completed < wanted
  const services = byName(view.services).sort(([, a], [, b]) => Number(lacks(b)) - Number(lacks(a)))
  return <section class="services" aria-labelledby="services">
    <h2 id="services">{words.servicesTitle}</h2>
    {services.length === 0 && <p>{words.noServices}{' '}
      <Command words={words} text="tapmesh service create --name web --network mynet --replicas 3 -- tapmesh whoami" /></p>}
    <ul>{services.map(([name, service]) => <li key={name}>
      <Service name={name} service={service} isLacking={lacks(service)} {...{ packet, token, view, words }} /></li>)}</ul>
  </section>
}

function Service({ isLacking, name, packet, service, token, view, words }:
  Parts & { name: string; service: ServiceItem; isLacking: boolean }) {
  const { completed, faults, isScalable, ports, running, vips, wanted } = service
  const [fault, setFault] = useState('')
  const mayScale = isScalable && view.about.get(SELF)!.mayChange
  const scale = (replicas: number): void => void ask('scale', token, AbortSignal.timeout(30_000),
    { service: name, replicas }).then(() => setFault(''), (error: Error) => setFault(error.message))
  const tasks = [...view.tasks.values()].filter(task => task.service === name)
    .sort((a, b) => compareNames(a.label, b.label))
  const vip = vips.find(({ network }) => view.networks.get(network)?.isIngress === false)
  return <details>
    <summary><i style={{ background: serviceColour(view.services, name) }} /><b>{name}</b>{' '}
      {vip !== undefined && <span>{addressesText(vip)}</span>}{' '}
      <span class={isLacking ? 'bad' : 'soft'}>{words.running(running, wanted)}{
        completed > 0 && ` · ${words.completed(completed)}`}</span>{' '}
      {ports.map(port => <span key={words.port(port)} class="soft">{words.port(port)}</span>)}</summary>
    {faults.map(text => <p key={text} class="bad">{text}</p>)}
    {fault !== '' && <p class="bad" role="alert">{fault}</p>}
    {mayScale && <div class="scale"><button aria-label={words.oneLess(name)} disabled={wanted === 0}
      onClick={() => scale(wanted - 1)}>−</button><output>{wanted}</output>
    <button aria-label={words.oneMore(name)} onClick={() => scale(wanted + 1)}>+</button></div>}
    {vip !== undefined && <button class="quiet"
      onClick={() => packet.follow({ from: '', to: name, protocol: 'tcp', port: '' })}>{words.followTo(name)}</button>}
    <ul>{tasks.map(({ label, node, places }) => <li key={label}>{label} <span class="soft">{words.on(node)} · {
      places[0] && addressesText(places[0])}</span></li>)}</ul>
  </details>
}
