/**
 * App: the frame around every page, with the navigation, the search box, the running bulk act and the dialog.
 *
 * @module
 */

import { useLayoutEffect, useRef } from 'preact/hooks'
import { RunningPanel } from './acts/running.tsx'
import { linkTo, place } from './data/place.ts'
import { useRead } from './data/read.ts'
import { SessionContext } from './data/session.ts'
import { useShared } from './data/shared.ts'
import { AttentionPage, problemsOf, useAttention } from './pages/attention.tsx'
import { AuditPage } from './pages/audit.tsx'
import { MessagesPage, OperationsPage } from './pages/items.tsx'
import { JobsPage } from './pages/jobs.tsx'
import { SchedulesPage } from './pages/schedules.tsx'
import { SearchBox, SearchPage } from './pages/search.tsx'
import { StatementPage } from './pages/statement.tsx'
import { SystemPage } from './pages/system.tsx'
import { TimelinePage } from './pages/timeline.tsx'
import { OpenDialog } from './parts/dialog.tsx'
import { visible } from './parts/format.ts'
import { Icon, type IconName } from './parts/icon.tsx'
import { Badge, Empty, Page } from './parts/layout.tsx'
import { isDark, switchTheme } from './parts/theme.ts'

const NAVIGATION: readonly (readonly [page: string, title: string, icon: IconName])[] = [
  ['attention', 'Attention', 'alert'],
  ['search', 'Search', 'search'],
  ['jobs', 'Jobs', 'clock'],
  ['operations', 'Operations', 'job'],
  ['messages', 'Messages', 'message'],
  ['system', 'System', 'pulse'],
  ['statement', 'Statement', 'file'],
  ['audit', 'Audit', 'person'],
]

const PAGES = new Map(
  Object.entries({
    search: SearchPage,
    timeline: TimelinePage,
    jobs: JobsPage,
    schedules: SchedulesPage,
    operations: OperationsPage,
    messages: MessagesPage,
    system: SystemPage,
    statement: StatementPage,
    audit: AuditPage,
  }),
)

/** The badge in the navigation needs less than the page. */
const BADGE_POLL_MS = 15_000

export function App() {
  const { page, parameters } = useShared(place)
  const session = useRead('session', {}, Infinity).answer
  const attention = useAttention(page === 'attention' ? undefined : BADGE_POLL_MS)
  const problems = attention.answer ? problemsOf(attention.answer).length : 0
  const main = useRef<HTMLElement>(null)
  const isFirst = useRef(true)
  // Without this, the keyboard and a screen reader would stay at a link that has gone.
  useLayoutEffect(() => {
    if (!isFirst.current) main.current?.focus({ preventScroll: true })
    isFirst.current = false
  }, [page, parameters['id'], parameters['messageId'], parameters['text']])
  const Shown = PAGES.get(page) ?? Missing
  return (
    <SessionContext.Provider value={session}>
      <button type="button" class="skip" onClick={() => main.current?.focus()}>
        Skip to the content
      </button>
      <header>
        <a class="brand" href={linkTo('attention')}>
          <Icon name="one" />
          <span>effectively-once</span>
        </a>
        <SearchBox />
        {session && (
          <span class="person" title={`effectively-once ${session.version}`}>
            <span>{visible(session.name)}</span> <Badge>{session.role}</Badge>
          </span>
        )}
        <ThemeButton />
      </header>
      <nav class="pages" aria-label="Pages">
        {NAVIGATION.map(([name, title, icon]) => (
          <a key={name} href={linkTo(name)} aria-current={name === page ? 'page' : undefined}>
            <Icon name={icon} />
            {title} {name === 'attention' && problems > 0 && <Badge tone="bad">{problems}</Badge>}
          </a>
        ))}
      </nav>
      <main ref={main} tabIndex={-1}>
        <RunningPanel />
        {page === 'attention' ? <AttentionPage loaded={attention} /> : <Shown {...parameters} />}
      </main>
      <OpenDialog fallback={main} />
    </SessionContext.Provider>
  )
}

function ThemeButton() {
  return (
    <button type="button" class="quiet" aria-label="Dark theme" aria-pressed={useShared(isDark)} onClick={switchTheme}>
      <Icon name="theme" />
    </button>
  )
}

function Missing() {
  return (
    <Page title="No such page">
      <Empty icon="question" title="This address names no page of the console" />
    </Page>
  )
}
