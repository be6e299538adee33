// Building blocks of the list and detail views.
import { type ComponentChildren, Fragment } from 'preact'
import { useState } from 'preact/hooks'
import type { Place, TaskItem } from '../model.ts'
import { addressesText, compareNames, PLACES_SHOWN_MAX } from './format.ts'
import { hrefOf, type ViewName } from './route.ts'
import type { Words } from './words.ts'

/** A table shows more rows on request. */
const ROWS_STEP = 200

export function Link({ name, to }: { to: ViewName; name: string }) {
  return <a href={hrefOf(to, name)}>{name}</a>
}

/** null without names, so that a table or a list of facts can omit the entry. */
export function linksTo(to: ViewName, names: readonly string[]) {
  return names.length === 0 ? null
    : names.map((name, n) => (
      <Fragment key={name}>
        {n > 0 && ', '}
        <Link to={to} name={name} />
      </Fragment>
    ))
}

export function placesList(places: readonly Place[]) {
  const lines = places.map(place => (
    <div key={place.network}>
      <code>{addressesText(place)}</code> <Link to="networks" name={place.network} />
    </div>
  ))
  if (lines.length <= PLACES_SHOWN_MAX) return lines.length === 0 ? null : lines
  return [lines[0], <details key="">
    <summary>+{lines.length - 1}</summary>
    {lines.slice(1)}
  </details>]
}

export function Panel({ children, title }: { title: ComponentChildren; children: ComponentChildren }) {
  return (
    <section class="wide sheet">
      <h2>{title}</h2>
      {children}
    </section>
  )
}

/** The title of a detail view, with a link back to its list. */
export function Breadcrumb({ name, to, words }: { to: ViewName; name: string; words: Words }) {
  return (
    <span class="breadcrumb">
      <a href={hrefOf(to)}>{words.views[to]}</a> / <b>{name}</b>
    </span>
  )
}

export function Missing(props: { to: ViewName; name: string; words: Words }) {
  return (
    <Panel title={<Breadcrumb {...props} />}>
      <p class="soft">{props.words.missing(props.name)}</p>
    </Panel>
  )
}

export function Facts({ facts }: { facts: readonly (readonly [label: string, value: ComponentChildren])[] }) {
  return (
    <dl class="properties">
      {facts.filter(([, value]) => value !== null && value !== '')
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  )
}

export type Row = readonly [key: string, ...cells: ComponentChildren[]]

/** On a phone, each row becomes a block of labeled values. */
export function Table({ columns, rows, words }: { columns: readonly string[]; rows: readonly Row[]; words: Words }) {
  const [limit, setLimit] = useState(ROWS_STEP)
  if (rows.length === 0) return <p class="soft">{words.none}</p>
  return (
    <>
      <table class="rows">
        <thead>
          <tr>{columns.map(name => <th key={name} scope="col">{name}</th>)}</tr>
        </thead>
        <tbody>
          {rows.slice(0, limit).map(([key, ...cells]) => (
            <tr key={key}>
              {cells.map((cell, n) => (
                <td key={columns[n]} data-label={columns[n]}>{(cell === 0 || Boolean(cell)) && <div>{cell}</div>}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > limit && (
        <button onClick={() => setLimit(limit + ROWS_STEP)}>{words.more(rows.length - limit)}</button>
      )}
    </>
  )
}

export function TaskPanel({ tasks, words }: { tasks: readonly TaskItem[]; words: Words }) {
  const { label } = words
  const rows = tasks.toSorted((a, b) => compareNames(a.label, b.label)).map((task, n): Row => [
    String(n), task.label, task.service && <Link to="services" name={task.service} />,
    <Link to="nodes" name={task.node} />,
    placesList(task.places),
  ])
  return (
    <Panel title={label.tasks}>
      <Table columns={[label.task, label.service, label.node, label.addresses]} rows={rows} words={words} />
    </Panel>
  )
}
