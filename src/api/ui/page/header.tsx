// The header: the cluster's health, search and navigation.
import type { ComponentChildren } from 'preact'
import { SELF } from '../model.ts'
import { causeHref, problemsOf, problemTitle } from './health.tsx'
import { hrefOf, type Route, TABS } from './route.ts'
import { SearchBox } from './search.tsx'
import type { Told } from './store.ts'
import type { Words } from './words.ts'

/** The health view lists the rest. */
const PROBLEMS_MAX = 3

const ICONS: Readonly<Record<(typeof TABS)[number], string>> = {
  map: 'M2 8h5v4H2zM13 3h5v4h-5zM13 13h5v4h-5zM7 10h3M13 5h-3v10h3',
  nodes: 'M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h1M6 14h1',
  services: 'M10 2l7 4v8l-7 4-7-4V6zM3 6l7 4 7-4M10 10v8',
  networks: 'M2 10h16M10 10V6M5 10v4M15 10v4M8 3h4v3H8zM3 14h4v3H3zM13 14h4v3h-4z',
  policies: 'M10 2l7 3v5c0 4-3 7-7 8-4-1-7-4-7-8V5zM7 10l2 2 4-4',
  trace: 'M3 4h10a3 3 0 0 1 0 6H7a3 3 0 0 0 0 6h10M15 14l2 2-2 2',
  health: 'M2 10h4l2-6 4 12 2-6h4',
}

type Props = Readonly<{ told: Told; words: Words }>

export function Header({ children, route, told, words }: Props & { route: Route; children: ComponentChildren }) {
  const { state, view } = told
  const about = state === 'token' || view.nodes.size === 0 ? undefined : view.about.get(SELF)
  return (
    <header class="top">
      <h1>
        <img src="icon.svg" alt="" width="22" height="22" /> tapmesh
      </h1>
      {about !== undefined && <Status told={told} words={words} />}
      <div class="settings">{children}</div>
      {about !== undefined && (
        <>
          <nav>
            {TABS.map(tab => (
              <a key={tab} href={hrefOf(tab)} aria-current={tab === route.view ? 'page' : undefined}>
                <svg viewBox="0 0 20 20" aria-hidden="true">
                  <path d={ICONS[tab]} />
                </svg>
                {words.views[tab]}
              </a>
            ))}
          </nav>
          <p class="totals">
            {[about.cluster === '' ? words.alone : words.cluster(about.cluster), words.nodes(view.nodes.size),
              words.services(view.services.size), words.tasks(view.tasks.size)].join(' · ')}
          </p>
          <SearchBox route={route} view={view} words={words} />
        </>
      )}
    </header>
  )
}

function Status({ told: { state, view }, words }: Props) {
  const isStale = state === 'lost' || view.about.get(SELF)!.fault !== ''
  const problems = isStale ? [] : problemsOf(view)
  const doctor = view.doctor.get(SELF)
  const [tone, text] = problems.length > 0 ? [problems[0]!.severity, words.problems(problems.length)]
    : isStale || doctor?.error ? ['warning', words.healthUnknown]
    : doctor === undefined ? ['', words.doctorLooks] : ['fine', words.healthy]
  return (
    <div class="status">
      <a class={`pill ${tone}`} href={hrefOf('health')} aria-live="polite">{text}</a>
      {problems.slice(0, PROBLEMS_MAX).map(problem => (
        <a key={problem.kind + problem.subject} class="cause" href={causeHref(problem)} title={problem.detail}>
          {problemTitle(problem, view, words)}
        </a>
      ))}
    </div>
  )
}
