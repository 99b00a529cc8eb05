// The frame around the views: login, navigation and the status line. Only one view is mounted.

import type { FunctionComponent } from 'preact';
import { useErrorBoundary, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ApiUser, Overview } from '../../gateway/api-types.js';
import type { ClusterDiagnosis } from '../../gateway/diagnosis/diagnosis-types.js';
import { Button } from '../components/controls.js';
import { ConfirmDialog } from '../components/dialog.js';
import { Icon, type IconName } from '../components/icon.js';
import { MemberNotice } from '../components/member-notice.js';
import { api, hasStatus } from '../connection.js';
import { shortId } from '../format.js';
import { members, NotMemberError } from '../members.js';
import type { Headline } from '../overview/headlines.js';
import { useEvents } from './events.js';
import { LOGIN, logOut } from './login.js';
import { UrlContext } from './navigation.js';
import { type Polled, SilenceContext, usePoll } from './polling.js';
import { SessionContext } from './session.js';
import { summaryOf, type Unchecked, withFindings } from './summary.js';
import { linkTo, parseUrl } from './url.js';

export interface DashboardView {
  /** The first segment of the view's URL, and the name of its icon. */
  readonly name: IconName;
  readonly title: string;
  readonly Page: FunctionComponent;
  /** A figure for the top of the overview; null if there is nothing to show. */
  readonly headline?: (diagnosis: ClusterDiagnosis) => Headline | null;
}

const USER_REFRESH_MS = 30_000;
const DIAGNOSIS_REFRESH_MS = 2000;
/** The node waits several seconds for members that do not answer. */
const SURVEY_TIMEOUT_MS = 30_000;

function loadDiagnosis(): Promise<ClusterDiagnosis> {
  return api.get('v1/diagnosis', SURVEY_TIMEOUT_MS);
}

export function App({ views }: { views: readonly DashboardView[] }) {
  const [url, setUrl] = useState(() => parseUrl(location));
  useLayoutEffect(() => addEventListener('hashchange', () => setUrl(parseUrl(location))), []);
  const member = usePoll('member', () => members.choose());
  const me = usePoll('user', () => api.user(), { everyMs: USER_REFRESH_MS });
  const overview = usePoll(me.data?.username ?? null, () =>
    api.get<Overview>('v1/overview', SURVEY_TIMEOUT_MS),
  );
  const events = useEvents(overview.data !== undefined, overview.reload);
  const loadError = overview.error ?? (me.data ? undefined : me.error);
  const error = member.error ?? loadError;
  const needsLogin = hasStatus(loadError, 401);
  const isStranded = member.error && members.all.some(({ id }) => id !== members.pageNode);
  const user = needsLogin || error instanceof NotMemberError ? undefined : me.data;
  const view = views.find(({ name }) => name === url.view) ?? views[0]!;
  const diagnosis = usePoll(user?.username ?? null, loadDiagnosis, {
    everyMs: DIAGNOSIS_REFRESH_MS,
    ageOf: ({ age_ms }) => age_ms,
  });
  const isAdmin = user?.role === 'admin';
  const mayWrite = user?.role !== 'readonly';
  return (
    <>
      <Sidebar views={views} current={view} user={user} />
      <main class={overview.isStale || member.isStale ? 'stale' : undefined}>
        <div class="page-head">
          <Heading title={view.title} />
          <StatusLine overview={overview} diagnosis={diagnosis} error={error} />
        </div>
        {isStranded && (
          <MemberNotice about={members.pageNode}>
            This page cannot switch to another member. Open one:
          </MemberNotice>
        )}
        <UrlContext.Provider value={url}>
          <SessionContext.Provider value={{ isAdmin, mayWrite, overview, diagnosis, events }}>
            <SilenceContext.Provider value={member.isStale}>
              {user && <Content key={`${view.name} ${user.username}`} view={view} />}
            </SilenceContext.Provider>
          </SessionContext.Provider>
        </UrlContext.Provider>
        {user && overview.data && <p id="answered-by">Answered by {overview.data.answered_by}</p>}
      </main>
      {needsLogin && !isStranded && <ConfirmDialog question={LOGIN} />}
    </>
  );
}

/** Keeps the navigation usable if a view fails. */
function Content({ view: { Page } }: { view: DashboardView }) {
  const [error, retry] = useErrorBoundary(reportError);
  if (!error) return <Page />;
  return (
    <p class="problem" role="alert">
      This view failed: {String(error)} <Button onClick={retry}>Try again</Button>
    </p>
  );
}

/** Takes the focus after navigation, so that screen readers announce the new view. */
function Heading({ title }: { title: string }) {
  const heading = useRef<HTMLHeadingElement>(null);
  const isFirst = useRef(true);
  useLayoutEffect(() => {
    document.title = `${title} · Helios`;
    if (!isFirst.current) heading.current?.focus();
    isFirst.current = false;
  }, [title]);
  return (
    <h1 ref={heading} tabIndex={-1}>
      {title}
    </h1>
  );
}

function Sidebar(props: {
  views: readonly DashboardView[];
  current: DashboardView;
  user: ApiUser | undefined;
}) {
  const { views, current, user } = props;
  return (
    <header class="sidebar">
      <div class="brand">
        <img src="dashboard/icon.svg" alt="" width="26" height="26" />
        Helios
      </div>
      <nav aria-label="Views">
        {views.map(({ name, title }) => (
          <a key={name} href={linkTo(name)} aria-current={name === current.name && 'page'}>
            <Icon name={name} />
            {title}
          </a>
        ))}
      </nav>
      {user && (
        <div class="account">
          <span>
            {user.username} <small>{user.role}</small>
          </span>
          {/* A local user of a cluster without a password has no session to log out of. */}
          {user.expires_in !== undefined && <Button onClick={logOut}>Log out</Button>}
        </div>
      )}
    </header>
  );
}

function resultOf({ data, error }: Polled<ClusterDiagnosis>): ClusterDiagnosis | Unchecked {
  if (error !== undefined) return hasStatus(error, 403) ? 'denied' : 'failed';
  return data ?? 'loading';
}

function StatusLine({
  overview: { data: overview, isStale },
  diagnosis,
  error,
}: {
  overview: Polled<Overview>;
  diagnosis: Polled<ClusterDiagnosis>;
  error: Error | undefined;
}) {
  if (hasStatus(error, 401, 403)) return null;
  const shard = overview?.groups?.[0];
  const known = overview
    ? withFindings(summaryOf(overview), resultOf(diagnosis))
    : { tone: '', text: 'Connecting to the cluster.' };
  const isOld = isStale || (diagnosis.isStale && known.tone === 'good');
  const current = isOld ? { tone: 'odd', text: `Not up to date: ${known.text}` } : known;
  const retry = error instanceof NotMemberError ? '' : ' Trying again.';
  const { tone, text } = error ? { tone: 'bad', text: `${error.message}.${retry}` } : current;
  return (
    <p id="summary" role="status" class={tone}>
      {shard && `Shard ${shortId(shard.id)}: `}
      {text}
    </p>
  );
}
