// The dashboard's entry point. It logs in, then polls the cluster every second while visible.

import type { ApiHistory, ApiUser, Overview } from '../gateway/api-types.js';
import { Chart, OPERATION_SERIES, WRITE_STAGE_SERIES } from './charts.js';
import { ApiConnection, ApiError } from './connection.js';
import { DestinationsPanel } from './destinations-panel.js';
import { confirmAction } from './dialog.js';
import { byId, setText } from './element.js';
import { EventsPanel } from './events-panel.js';
import { latency, rate } from './format.js';
import { JobsPanel } from './jobs-panel.js';
import { LimitsPanel } from './limits-panel.js';
import { MailPanel } from './mail-panel.js';
import { MailQueuePanel } from './mail-queue-panel.js';
import { NodeActions } from './node-actions.js';
import { NodesPanel } from './nodes-panel.js';
import { QueuesPanel } from './queues-panel.js';
import { ShardsPanel } from './shards-panel.js';
import { shardsText, summaryOf } from './summary.js';

const REFRESH_MS = 1000;
/** How long a notification stays visible. */
const NOTIFICATION_MS = 8000;

const connection = new ApiConnection();
let overview: Overview;
/** True once the user's permissions have been applied to the page. */
let isUserLoaded = false;
let notificationTimer = 0;

function notify(text: string): void {
  setText(byId('said'), text);
  clearTimeout(notificationTimer);
  notificationTimer = setTimeout(() => setText(byId('said'), ''), NOTIFICATION_MS);
}

const nodeActions = new NodeActions(connection, () => overview, notify);
const nodesPanel = new NodesPanel(byId('nodes'), nodeActions);
const queuesPanel: QueuesPanel = new QueuesPanel(connection, notify, () => jobsPanel);
const jobsPanel = new JobsPanel(connection, notify, () => queuesPanel.names);
const mailQueuePanel = new MailQueuePanel(connection, notify);
const mailPanel = new MailPanel(connection, notify);
/** Panels refresh independently, so a slow panel does not delay the others. */
const panels: readonly (readonly [id: string, panel: { refresh(): Promise<void> }])[] = [
  ['queues-panel', queuesPanel],
  ['jobs-panel', jobsPanel],
  ['mail-queue-panel', mailQueuePanel],
  ['destinations-panel', new DestinationsPanel(connection)],
  ['mail-panel', mailPanel],
  ['shards-panel', new ShardsPanel(connection, () => shardsText(overview) !== '')],
  ['limits-panel', new LimitsPanel(connection)],
];
const refreshingPanelIds = new Set<string>();
const charts = [
  new Chart(byId('operations'), OPERATION_SERIES, rate),
  new Chart(byId('latency'), WRITE_STAGE_SERIES, latency),
];
/** Triggers the next refresh early, when a cluster event arrives. */
let refreshEarly = (): void => {};
const eventsPanel = new EventsPanel(connection, () => refreshEarly());

/** Never rejects. */
async function refresh(): Promise<void> {
  try {
    if (!isUserLoaded) await loadCurrentUser();
    overview = await connection.get<Overview>('v1/overview');
    connection.know(
      overview.members.filter(({ status }) => status === 'alive').map(({ url }) => url),
    );
    const { tone, text } = summaryOf(overview, mailPanel.failed);
    byId('summary').className = tone;
    setText(byId('summary'), text);
    // The `trouble` class moves the nodes panel to the top.
    const isHealthy = overview.members.every(({ status }) => status === 'alive');
    byId('main').classList.toggle('trouble', !isHealthy);
    setText(byId('answered-by'), `Answered by ${overview.answered_by}`);
    nodesPanel.show(overview);
    const sharing = shardsText(overview);
    byId('groups').hidden = sharing === '';
    setText(byId('groups'), sharing);
    for (const chart of charts) chart.add(overview);
    for (const [id, panel] of panels) void refreshPanel(id, panel);
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) {
      isUserLoaded = false;
      return logIn();
    }
    byId('summary').className = 'bad';
    const why = error instanceof ApiError ? error.message : 'No node answers';
    setText(byId('summary'), `${why}. Trying again.`);
  }
}

/** Hides the panel if access is denied, or shows the error in it. Never rejects. */
async function refreshPanel(id: string, panel: { refresh(): Promise<void> }): Promise<void> {
  if (refreshingPanelIds.has(id)) return;
  refreshingPanelIds.add(id);
  const problem = byId(id).querySelector('.old');
  try {
    await panel.refresh();
    if (problem !== null) setText(problem, '');
  } catch (error) {
    // refresh() handles expired logins and unreachable nodes.
    const isRefused = error instanceof ApiError && [401, 403].includes(error.status);
    if (isRefused) byId(id).hidden = true;
    else if (problem !== null) setText(problem, `Not up to date: ${(error as Error).message}`);
  } finally {
    refreshingPanelIds.delete(id);
  }
}

/** Shows the login dialog until a login succeeds. */
async function logIn(): Promise<void> {
  await confirmAction({
    title: 'Log in',
    text: 'Use a cluster account. The initial user is "default", with the password of the Redis port.',
    verb: 'Log in',
    required: true,
    fields: [
      { name: 'username', label: 'User', value: 'default', autocomplete: 'username' },
      { name: 'password', label: 'Password', type: 'password', autocomplete: 'current-password' },
    ],
    run: (credentials) => connection.logIn(credentials),
  });
}

async function loadCurrentUser(): Promise<void> {
  const { username, role, expires_in: seconds } = await connection.get<ApiUser>('api/v1/auth/me');
  setText(byId('user'), username);
  // A local user of a cluster without a password has no session to log out of.
  byId('log-out').hidden = seconds === undefined;
  nodesPanel.allow(role === 'admin');
  queuesPanel.allow(role !== 'readonly');
  jobsPanel.allow(role !== 'readonly');
  mailQueuePanel.allow(role !== 'readonly');
  mailPanel.allow(role !== 'readonly');
  byId('add-node').hidden = role !== 'admin';
  isUserLoaded = true;
  // Older versions lack this route.
  const past = await connection.get<ApiHistory>('v1/history').catch(() => null);
  if (past !== null) for (const chart of charts) chart.begin(past);
}

/** Redeems the one-time login code in the URL that `npm start` prints. */
async function redeemLoginCode(): Promise<void> {
  const code = /^#code=(.+)$/.exec(location.hash)?.[1];
  if (code === undefined) return;
  history.replaceState(null, '', location.pathname);
  await connection.logIn({ code }).catch((error: Error) => notify(error.message));
}

function waitUntilVisible(): Promise<void> {
  return new Promise((resolve) => {
    if (!document.hidden) resolve();
    else document.addEventListener('visibilitychange', () => resolve(), { once: true });
  });
}

byId('add-node').onclick = () => void nodeActions.add();
byId('log-out').onclick = async () => {
  await connection.logOut();
  location.reload();
};

await redeemLoginCode();
await refresh();
void eventsPanel.follow();
for (;;) {
  await waitUntilVisible();
  const pause = new Promise<void>((resolve) => {
    refreshEarly = resolve;
    setTimeout(resolve, REFRESH_MS);
  });
  await refresh();
  await pause;
}
