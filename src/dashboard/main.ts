// Begins here: logs in, then asks one node for the state of the cluster every second while the page
// is visible.

import type { ApiHistory, ApiUser, Overview } from '../gateway/api-types.js';
import { Chart, OPERATIONS, WRITE_PARTS } from './charts.js';
import { ApiConnection, ApiError } from './connection.js';
import { DestinationsPanel } from './destinations-panel.js';
import { ask } from './dialog.js';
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
/** Long enough to be read. */
const SAID_MS = 8000;

const connection = new ApiConnection();
let overview: Overview;
/** Whether the page shows what its user may do. */
let knowsUser = false;
let clearing = 0;

function say(text: string): void {
  setText(byId('said'), text);
  clearTimeout(clearing);
  clearing = setTimeout(() => setText(byId('said'), ''), SAID_MS);
}

const actions = new NodeActions(connection, () => overview, say);
const nodes = new NodesPanel(byId('nodes'), actions);
const queues: QueuesPanel = new QueuesPanel(connection, say, () => jobs);
const jobs = new JobsPanel(connection, say, () => queues.names);
const mailQueue = new MailQueuePanel(connection, say);
const mail = new MailPanel(connection, say);
/** Each refreshes on its own: one with thousands of queues does not hold up the others. */
const panels: readonly (readonly [id: string, panel: { refresh(): Promise<void> }])[] = [
  ['queues-panel', queues],
  ['jobs-panel', jobs],
  ['mail-queue-panel', mailQueue],
  ['destinations-panel', new DestinationsPanel(connection)],
  ['mail-panel', mail],
  ['shards-panel', new ShardsPanel(connection, () => shardsText(overview) !== '')],
  ['limits-panel', new LimitsPanel(connection)],
];
const refreshing = new Set<string>();
const charts = [
  new Chart(byId('operations'), OPERATIONS, rate),
  new Chart(byId('latency'), WRITE_PARTS, latency),
];
/** An event ends the pause between two refreshes. */
let wake = (): void => {};
const events = new EventsPanel(connection, () => wake());

/** Never rejects. */
async function refresh(): Promise<void> {
  try {
    if (!knowsUser) await whoAmI();
    overview = await connection.get<Overview>('v1/overview');
    connection.know(
      overview.members.filter(({ status }) => status === 'alive').map(({ url }) => url),
    );
    const { tone, text } = summaryOf(overview, mail.failed);
    byId('summary').className = tone;
    setText(byId('summary'), text);
    // What is broken comes first, then the work, and nodes that are well last.
    const isWell = overview.members.every(({ status }) => status === 'alive');
    byId('main').classList.toggle('trouble', !isWell);
    setText(byId('answered-by'), `Answered by ${overview.answered_by}`);
    nodes.show(overview);
    const sharing = shardsText(overview);
    byId('groups').hidden = sharing === '';
    setText(byId('groups'), sharing);
    for (const chart of charts) chart.add(overview);
    for (const [id, panel] of panels) void refreshPanel(id, panel);
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) {
      knowsUser = false;
      return logIn();
    }
    byId('summary').className = 'bad';
    const why = error instanceof ApiError ? error.message : 'No node answers';
    setText(byId('summary'), `${why}. Trying again.`);
  }
}

/** Hides a panel that the user may not see, and says why one is out of date. Never rejects. */
async function refreshPanel(id: string, panel: { refresh(): Promise<void> }): Promise<void> {
  if (refreshing.has(id)) return;
  refreshing.add(id);
  const problem = byId(id).querySelector('.old');
  try {
    await panel.refresh();
    if (problem !== null) setText(problem, '');
  } catch (error) {
    // The overview asks for a new login, and says when no node answers.
    const isRefused = error instanceof ApiError && [401, 403].includes(error.status);
    if (isRefused) byId(id).hidden = true;
    else if (problem !== null) setText(problem, `Not up to date: ${(error as Error).message}`);
  } finally {
    refreshing.delete(id);
  }
}

/** Resolves when somebody is logged in. */
async function logIn(): Promise<void> {
  await ask({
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

async function whoAmI(): Promise<void> {
  const { username, role, expires_in: seconds } = await connection.get<ApiUser>('api/v1/auth/me');
  setText(byId('user'), username);
  // On this machine nobody has to log in while there is no password.
  byId('log-out').hidden = seconds === undefined;
  nodes.allow(role === 'admin');
  queues.allow(role !== 'readonly');
  jobs.allow(role !== 'readonly');
  mailQueue.allow(role !== 'readonly');
  mail.allow(role !== 'readonly');
  byId('add-node').hidden = role !== 'admin';
  knowsUser = true;
  // A node of an older version has none.
  const past = await connection.get<ApiHistory>('v1/history').catch(() => null);
  if (past !== null) for (const chart of charts) chart.begin(past);
}

/** `npm start` prints an address with a code that logs in once. */
async function useCode(): Promise<void> {
  const code = /^#code=(.+)$/.exec(location.hash)?.[1];
  if (code === undefined) return;
  history.replaceState(null, '', location.pathname);
  await connection.logIn({ code }).catch((error: Error) => say(error.message));
}

function visible(): Promise<void> {
  return new Promise((resolve) => {
    if (!document.hidden) resolve();
    else document.addEventListener('visibilitychange', () => resolve(), { once: true });
  });
}

byId('add-node').onclick = () => void actions.add();
byId('log-out').onclick = async () => {
  await connection.logOut();
  location.reload();
};

await useCode();
await refresh();
void events.follow();
for (;;) {
  await visible();
  const pause = new Promise<void>((resolve) => {
    wake = resolve;
    setTimeout(resolve, REFRESH_MS);
  });
  await refresh();
  await pause;
}
