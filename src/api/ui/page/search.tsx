// The search box and its results.
import { useEffect, useLayoutEffect, useMemo, useRef } from 'preact/hooks'
import { matchesOf } from './matches.ts'
import { Panel, type Row, Table } from './parts.tsx'
import { hrefOf, navigate, routeOf } from './route.ts'
import type { ViewProps } from './view-props.ts'

/** "/" focuses it, and Enter opens the best match. */
export function SearchBox({ route, view, words }: Pick<ViewProps, 'route' | 'view' | 'words'>) {
  const input = useRef<HTMLInputElement>(null)
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target instanceof HTMLInputElement) return
      event.preventDefault()
      input.current!.focus()
    }
    addEventListener('keydown', focus)
    return () => removeEventListener('keydown', focus)
  }, [])
  // The URL is read again because `route` lags behind fast typing.
  useLayoutEffect(() => {
    const now = routeOf(location.hash)
    const query = now.view === 'search' ? now.params['q'] ?? '' : ''
    if (input.current!.value !== query) input.current!.value = query
  }, [route])
  return (
    <form role="search" onSubmit={event => {
      event.preventDefault()
      const [best] = matchesOf(view, input.current!.value)
      if (best !== undefined && input.current!.value !== '') navigate(best.href)
    }}>
      <input ref={input} type="search" aria-label={words.views.search} placeholder={words.searchHint} autocomplete="off"
        onInput={({ currentTarget: { value } }) =>
          navigate(hrefOf('search', '', { q: value }), { replace: routeOf(location.hash).view === 'search' })}
      />
    </form>
  )
}

export function SearchResults({ route: { params: { q = '' } }, view, words }: ViewProps) {
  const { label } = words
  const matches = useMemo(() => matchesOf(view, q), [q, view.services, view.tasks, view.nodes, view.networks,
    view.policies])
  const rows = matches.map(({ details, href, kind, name },
    n): Row => [String(n), <a href={href}>{name}</a>, label[kind], details.join(' · ')]
  )
  return (
    <Panel title={<span aria-live="polite">{words.results(rows.length)}</span>}>
      {rows.length > 0 && <Table columns={[label.name, label.kind, label.details]} rows={rows} words={words} />}
    </Panel>
  )
}
