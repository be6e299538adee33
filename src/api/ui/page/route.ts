// The current view is stored in the URL's fragment, as #/VIEW[/NAME][?PARAMS], so that links can be shared.

/** In the order of the navigation bar. */
export const TABS = ['map', 'nodes', 'services', 'networks', 'policies', 'trace', 'health'] as const
const VIEWS = [...TABS, 'search'] as const

export type ViewName = (typeof VIEWS)[number]
export type Route = Readonly<{
  view: ViewName
  /** The object that the view shows; '' for all of them. */
  name: string
  params: Readonly<Record<string, string>>
}>

/** Empty parameters are omitted. */
export function hrefOf(view: ViewName, name = '', params: Route['params'] = {}): string {
  const query = new URLSearchParams(Object.entries(params).filter(([, value]) => value !== '')).toString()
  return `#/${view}${name === '' ? '' : `/${encodeURIComponent(name)}`}${query === '' ? '' : `?${query}`}`
}

/** An unknown fragment opens the first view. */
export function routeOf(hash: string): Route {
  const [, first, name = '', query = ''] = /^#\/(\w+)(?:\/([^?]*))?(?:\?(.*))?$/.exec(hash) ?? []
  const view = VIEWS.find(one => one === first)
  if (view === undefined) return { view: TABS[0], name: '', params: {} }
  return { view, name: decoded(name), params: Object.fromEntries(new URLSearchParams(query)) }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

/** With `replace`, the browser's history gets no new entry. */
export function navigate(href: string, { replace = false }: { replace?: boolean } = {}): void {
  if (replace) location.replace(href)
  else location.assign(href)
}
