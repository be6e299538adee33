// The nodes view: all nodes with the traffic between them, or one node with its tasks.
import { CARDS_MAX, type Sample, SELF } from '../model.ts'
import { Cards } from './cards.tsx'
import { Chart } from './chart.tsx'
import { Drops } from './drops.tsx'
import { addressesText, floatingOn } from './format.ts'
import { Findings } from './health.tsx'
import { Breadcrumb, Facts, Link, Missing, Panel, TaskPanel } from './parts.tsx'
import { Tiles } from './tiles.tsx'
import type { ViewProps } from './view-props.ts'

export function Nodes({ samples, ...props }: ViewProps & { samples: readonly Sample[] }) {
  const { route, view, words } = props
  if (route.name !== '') return <NodeDetail {...props} />
  const { apart, node, notes, role } = view.about.get(SELF)!
  const gaps = [...notes, ...role === 'worker' ? [words.worker(node)] : []]
  return (
    <>
      <div class="column">
        {view.nodes.size > CARDS_MAX ? <Tiles {...props} /> : <Cards {...props} />}
        <Drops drops={view.drops} words={words} />
      </div>
      <div class="column">
        <Chart samples={samples} view={view} words={words} />
        <p class="note soft">{words.pickOnNodes}</p>
        {role !== 'alone' && (
          <p class={`note ${apart.length === 0 ? 'good' : 'warn'}`}>
            {apart.length === 0 ? `✓ ${words.agree}` : words.apart(apart.join(', '))}
          </p>
        )}
        {view.floating.size > 0 && (
          <section class="quiet-box">
            <h2>{words.label.floating}</h2>
            <Facts facts={[...view.floating].map(([address, { node: holder, problems = [] }]) => [address,
              holder === '' ? <span class="pill error">{words.noHolder}</span>
                : (
                  <>
                    <Link to="nodes" name={holder} />
                    {problems.map(text => <p key={text} class="note warn">{holder} {text}</p>)}
                  </>
                )]
            )} />
          </section>
        )}
        {gaps.length > 0 && (
          <section class="quiet-box">
            <h2>{words.notes}</h2>
            <ul>{gaps.map(note => <li key={note}>{note}</li>)}</ul>
          </section>
        )}
      </div>
    </>
  )
}

function NodeDetail({ route: { name }, view, words }: ViewProps) {
  const node = view.nodes.get(name)
  if (node === undefined) return <Missing to="nodes" name={name} words={words} />
  const { label } = words
  const findings = view.doctor.get(SELF)?.findings
    .filter(one => one.node.split(/,? /).includes(name)) ?? []
  const floating = floatingOn(view, name).join(', ')
  return (
    <>
      <Panel title={<Breadcrumb to="nodes" name={name} words={words} />}>
        <Facts facts={[
          [label.state,
            <span class={`pill ${node.isReady ? 'fine' : 'error'}`}>{node.isReady ? words.ready : words.down}</span>],
          [label.role, words.term(node.role)], [label.availability, words.term(node.availability)],
          [label.addresses, <code>{addressesText(node)}</code>],
          [label.floating, floating && <code>{floating}</code>], [label.version, node.version],
        ]} />
        <Findings findings={findings} words={words} />
      </Panel>
      <TaskPanel tasks={[...view.tasks.values()].filter(task => task.node === name)} words={words} />
    </>
  )
}
