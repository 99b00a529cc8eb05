// Haraka with its limit and karma plugins. Karma opens a Pub/Sub connection for each SMTP session.

import { execFileSync, spawn } from 'node:child_process';
import { cpSync, mkdirSync, openSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { sendOne } from '../../e2e/smtp/client.js';
import { blockWith } from '../../harness/manual.js';
import { eventually } from '../../harness/waiting.js';
import { type Application, CACHE, type Setup } from './application.js';

const PACKAGES = [
  'Haraka@3.3.4',
  'haraka-plugin-redis@2.1.0',
  'haraka-plugin-limit@1.3.2',
  'haraka-plugin-karma@2.5.2',
];
const MODULES = join(CACHE, 'haraka/node_modules');
const PORT = 2526;

const FILES = {
  'config/smtp.ini': `listen=127.0.0.1:${PORT}\nnodes=0\n`,
  'config/plugins': 'redis\ndrill\nlimit\nkarma\nrcpt_to.in_host_list\n',
  'config/me': 'haraka.test\n',
  'config/host_list': 'b.test\n',
  'config/limit.ini': `tarpit_delay=0
[concurrency]
enabled=true
max=100
[concurrency_history]
none=100
[rate_rcpt_sender]
enabled=true
default=1/1h
`,
  // The award reaches karma through Pub/Sub, and makes the session count as good.
  'config/karma.ini': `[tarpit]
max=0
[result_awards]
999 = drill | pass | equals | trusted | 20 | trusted sender
`,
  // Karma ignores clients with a private address. It also sends commands without an error handler,
  // and the BLPOP ensures that such a command is in flight when the leader is killed.
  'plugins/drill.js': `
exports.hook_connect_init = (next, connection) => {
  connection.remote.is_private = false;
  next();
};
exports.hook_mail = function (next, connection) {
  const { notes } = connection.server;
  if (notes.redis && !notes.blocked) {
    notes.blocked = notes.redis.duplicate().on('error', () => {});
    notes.blocked.connect().then((client) => client.blPop('empty', 0));
  }
  connection.results.add(this, { pass: 'trusted' });
  next();
};
exports.hook_queue = (next) => next(OK);
`,
};

async function sendTwice({ store }: Setup, sender: string): Promise<string> {
  const goodSessions = async () => Number(await store('HGET', 'karma|127.0.0.1', 'good'));
  const send = () => sendOne(PORT, { from: `${sender}@a.test`, to: ['b@b.test'] });
  const first = await send();
  if (!first.startsWith('250')) return `the first message got ${first}`;
  const before = await goodSessions();
  const second = await send();
  if (!second.includes('rate limit exceeded')) return `the second message got ${second}`;
  await eventually(
    'karma records a good session',
    async () => (await goodSessions()) > before,
    5000,
  );
  return '';
}

export const haraka: Application = {
  name: 'Haraka',
  marker: '[opts]',
  needs: `test -e '${MODULES}/.package-lock.json'`,
  install() {
    const flags = ['--ignore-scripts', '--omit=optional', '--no-audit', '--no-fund', '--silent'];
    execFileSync('npm', ['install', '--prefix', join(CACHE, 'haraka'), ...flags, ...PACKAGES]);
  },
  async start(setup) {
    const { directory, settings } = setup;
    cpSync(join(MODULES, 'Haraka/config'), join(directory, 'config'), { recursive: true });
    mkdirSync(join(directory, 'plugins'));
    symlinkSync(MODULES, join(directory, 'node_modules'));
    const files = { ...FILES, 'config/redis.ini': settings };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    const log = openSync(join(directory, 'log'), 'a');
    const variable = blockWith('docs/use/load-balancer.md', 'NODE_OPTIONS=').trim();
    const command = [process.execPath, join(MODULES, 'Haraka/bin/haraka'), '-c', directory];
    spawn('env', [variable, ...command], { stdio: ['ignore', log, log] });
    // Haraka listens before its plugins have connected to the store, and limits nothing until then.
    let probes = 0;
    const usesStore = async () => (await sendTwice(setup, `probe${probes++}`)) === '';
    await eventually('Haraka uses the store', usesStore);
    const isBlocked = async () =>
      /^blocked_clients:1\b/m.test(await setup.store('INFO', 'clients'));
    await eventually('the BLPOP is in flight', isBlocked);
    return (number) => sendTwice(setup, `sender${number}`);
  },
};
