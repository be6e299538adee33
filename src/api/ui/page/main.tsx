// The page of `tapmesh ui`: puts its parts together, and knows language, colours and token of the reader.
import { render } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { CARDS_MAX, SELF } from '../model.ts'
import { Chart } from './chart.tsx'
import { Drops } from './drops.tsx'
import { Cards } from './cards.tsx'
import { usePacket } from './following.ts'
import { Health } from './health.tsx'
import { ServiceMap } from './map/map.tsx'
import { hrefOf, navigate, routeOf, TABS } from './route.ts'
import { Packet } from './packet.tsx'
import { Policies } from './policies.tsx'
import { Services } from './services.tsx'
import { useTold, type Told } from './store.ts'
import { Tiles } from './tiles.tsx'
import { type Language, languageOf, type Words, WORDS } from './words.ts'

type Theme = keyof Words['theme']
const THEMES: readonly Theme[] = ['auto', 'light', 'dark']
const TOKEN = 'tapmesh-token', LANGUAGE = 'tapmesh-language', THEME = 'tapmesh-theme'

/** The token of the link stays in this tab, and not in its address, which others may see. */
function tokenOfLink(): string {
  const [, token] = /^#token=(.+)$/.exec(location.hash) ?? []
  if (token !== undefined) {
    sessionStorage.setItem(TOKEN, token)
    history.replaceState(null, '', location.pathname)
  }
  return sessionStorage.getItem(TOKEN) ?? ''
}

function Page() {
  const [language, setLanguage] = useState<Language>(
    () => languageOf([localStorage.getItem(LANGUAGE) ?? '', ...navigator.languages]))
  const [theme, setTheme] = useState<Theme>(
    () => THEMES.find(one => one === localStorage.getItem(THEME)) ?? 'auto')
  const [token, setToken] = useState(tokenOfLink)
  const told = useTold(token)
  const words = WORDS[language]
  useEffect(() => {
    document.documentElement.lang = language === 'zh' ? 'zh-CN' : 'en'
    localStorage.setItem(LANGUAGE, language)
  }, [language])
  useEffect(() => {
    document.documentElement.dataset['theme'] = theme
    localStorage.setItem(THEME, theme)
  }, [theme])
  const enter = (value: string): void => {
    sessionStorage.setItem(TOKEN, value)
    setToken(value)
  }
  return <>
    <Header told={told} words={words}>
      <button class="quiet" lang={language === 'zh' ? 'en' : 'zh-CN'}
        onClick={() => setLanguage(language === 'zh' ? 'en' : 'zh')}>{WORDS[language === 'zh' ? 'en' : 'zh'].language}</button>
      <button class="quiet" aria-label={words.theme[theme]} title={words.theme[theme]}
        onClick={() => setTheme(THEMES[(THEMES.indexOf(theme) + 1) % THEMES.length]!)}>
        <svg viewBox="0 0 16 16" width="15" height="15" aria-hidden="true"><circle cx="8" cy="8" r="6.5" fill="none"
          stroke="currentColor" stroke-width="1.5" />{theme !== 'light' && <path fill="currentColor"
          d={theme === 'dark' ? 'M8 1.5a6.5 6.5 0 0 1 0 13a6.5 6.5 0 0 1 0-13' : 'M8 1.5a6.5 6.5 0 0 1 0 13'} />}</svg>
      </button>
    </Header>
    {told.state === 'token' ? <TokenForm why={told.why} words={words} enter={enter} />
      : told.view.nodes.size === 0 ? <main><p class="note" role="status">{
        told.view.about.get(SELF)?.fault || told.why || words.asking}</p></main>
      : <Body language={language} told={told} token={token} words={words} />}
  </>
}

function Header({ children, told: { view }, words }:
  { told: Told; words: Words; children: preact.ComponentChildren }) {
  const about = view.about.get(SELF)
  return <header>
    <h1><img src="icon.svg" alt="" width="22" height="22" /> tapmesh</h1>
    {about !== undefined && <p>
      <span>{about.cluster === '' ? words.alone : words.cluster(about.cluster)}</span>
      <span>{words.nodes(view.nodes.size)}</span>
      <span>{words.services(view.services.size)}</span>
      <span>{words.tasks(view.tasks.size)}</span>
      {about.role !== 'alone' && <span class={about.apart.length === 0 ? 'good' : 'warn'}>
        {about.apart.length === 0 ? `✓ ${words.agree}` : `! ${words.apart(about.apart.slice(0, 5).join(', '))}`}</span>}
    </p>}
    <div>{children}</div>
  </header>
}

function Body({ language, told, token, words }: { language: Language; told: Told; token: string; words: Words }) {
  const { samples, state, view } = told
  const about = view.about.get(SELF)!
  const packet = usePacket(token)
  const [route, setRoute] = useState(() => routeOf(location.hash))
  useEffect(() => addEventListener('hashchange', () => setRoute(routeOf(location.hash))), [])
  useEffect(() => {
    if (packet.isWaiting) navigate(hrefOf('trace'))
  }, [packet.isWaiting])
  const props = { view, words, language, token, route, packet }
  return <main>
    <nav class="wide">{TABS.map(tab => <a key={tab} href={hrefOf(tab)}>{words.views[tab]} </a>)}</nav>
    {state === 'lost' && <p class="note bad" role="alert">{told.why || words.lost}</p>}
    {about.troubles.map(text => <p key={text} class="note bad">{text}</p>)}
    {about.fault !== '' && <p class="note bad" role="alert">{words.daemonLost(about.fault)}</p>}
    {route.view === 'map' && <ServiceMap {...props} />}
    {route.view === 'nodes' && <>
      <div class="column">
        {view.nodes.size > CARDS_MAX ? <Tiles {...props} /> : <Cards {...props} />}
        <Drops drops={view.drops} words={words} />
      </div>
      <Chart samples={samples} view={view} words={words} />
    </>}
    {route.view === 'services' && <Services {...props} />}
    {route.view === 'policies' && <Policies {...props} />}
    {route.view === 'trace' && <Packet {...props} />}
    {route.view === 'health' && <Health {...props} />}
  </main>
}

function TokenForm({ enter, why, words }: { why: string; words: Words; enter(token: string): void }) {
  const [value, setValue] = useState('')
  return <main><form class="token" onSubmit={event => {
    event.preventDefault()
    enter(value.trim())
  }}>
    <h2>{words.tokenTitle}</h2>
    <p>{words.tokenHelp}</p>
    {why !== '' && <p class="bad" role="alert">{why}</p>}
    <label>{words.token}<input type="password" autocomplete="off" required autofocus value={value}
      onInput={event => setValue(event.currentTarget.value)} /></label>
    <button class="main">{words.open}</button>
  </form></main>
}

render(<Page />, document.getElementById('page')!)
