// The networks view: subnets, VNI and encryption of each overlay network, and the tasks of one.
import { byName } from './format.ts'
import { Command } from './marks.tsx'
import { Breadcrumb, Facts, Link, linksTo, Missing, Panel, type Row, Table, TaskPanel } from './parts.tsx'
import { hrefOf } from './route.ts'
import type { ViewProps } from './view-props.ts'

export function Networks({ route, view, words }: ViewProps) {
  const { label } = words
  const tasksIn = (name: string) =>
    [...view.tasks.values()].filter(({ places }) => places.some(({ network }) => network === name))
  const columns = [label.subnets, 'VNI', 'MTU', label.encryption, label.options]
  const cellsOf = (name: string) => {
    const { isEncrypted, mtu, options, subnet, subnet6, vni } = view.networks.get(name)!
    return [
      [subnet, subnet6].map(one =>
        one && (
          <div key={one}>
            <code>{one}</code>
          </div>
        )
      ),
      vni, mtu,
      isEncrypted ? <span class="pill fine">{words.encrypted}</span> : <span class="soft">{words.notEncrypted}</span>,
      options.length === 0 ? null : (
        <span class="actions">
          {options.map(option =>
            option === 'default-deny'
              ? <a key={option} href={hrefOf('policies', `default-deny:${name}`)}>{words.term(option)}</a>
              : <span key={option}>{words.term(option)}</span>
          )}
        </span>
      ),
    ]
  }
  if (route.name === '') {
    const rows = byName(view.networks).map((
      [name],
    ): Row => [name, <Link to="networks" name={name} />, ...cellsOf(name), tasksIn(name).length])
    return (
      <Panel title={words.views.networks}>
        {rows.length === 0
          ? (
            <p>
              {words.noNetworks} <Command text="tapmesh network create mynet" words={words} />
            </p>
          )
          : <Table columns={[label.network, ...columns, label.tasks]} rows={rows} words={words} />}
      </Panel>
    )
  }
  const network = view.networks.get(route.name)
  if (network === undefined) return <Missing to="networks" name={route.name} words={words} />
  const services = byName(view.services).filter(([, { networks }]) => networks.includes(route.name))
  return (
    <>
      <Panel title={<Breadcrumb to="networks" name={route.name} words={words} />}>
        <Facts facts={[...cellsOf(route.name).map((cell, n) => [columns[n]!, cell] as const),
          [words.views.services, linksTo('services', services.map(([name]) => name))]]}
        />
        {network.warnings.map(text => <p key={text} class="warn">{text}</p>)}
      </Panel>
      <TaskPanel tasks={tasksIn(route.name)} words={words} />
    </>
  )
}
