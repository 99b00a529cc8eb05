// Ties the rules by which the store recognizes queues to the libraries' real scripts and keys.

import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import {
  isExternalKey,
  isMailScriptKey,
  isNewMailKey,
} from '../../../../src/base/protocol/mail-on-disk.js';
import { roleOf } from '../../../../src/base/protocol/script-role.js';
import { keyOf } from '../../../../src/client/coordination/scripts.js';
import { withJournal } from '../../../../src/client/jobs/journal.js';
import { QueueKeys } from '../../../../src/client/jobs/keys.js';
import { queueScript, REFUSE_IF_FULL } from '../../../../src/client/jobs/lua.js';
import { enqueue, enqueueEvenIfFull } from '../../../../src/client/jobs/scripts.js';
import { historyKeys } from '../../../../src/mail/history/streams.js';
import { mailKeys } from '../../../../src/mail/keys.js';
import { listKeys } from '../../../../src/mail/list-keys.js';
import { HashValue } from '../../../../src/store/keyspace/hash.js';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import { KeyRuleTable } from '../../../../src/store/machine/key-rules.js';
import { isQueueScriptKey } from '../../../../src/store/machine/replay/library-scripts.js';
import { ProtectedKeys } from '../../../../src/store/machine/replay/protected-keys.js';
import {
  isPlaintextReservedKey,
  wasReserved,
} from '../../../../src/store/machine/replay/reserved-keys.js';

const NAMESPACE = 'helios:mail:';
const queue = new QueueKeys(NAMESPACE, 'q');
const bodies = new QueueKeys(NAMESPACE, 'bodies');
const mail = mailKeys(NAMESPACE);
const lists = listKeys(NAMESPACE);
const lock = keyOf(NAMESPACE, 'lock:a');

const DEFINITION = /const (\w+) =\s+(?:queueScript|script)\(\s*'\w+',\s+lua\.(\w+)([^;]*);/g;
/** The writes that need no memory, with which a script begins so that a full store admits it. */
const DRAINING_CALL = /call\('GETEX', STEP\)|pcall\('GETEX', key\)|':allow-oom'/;
const ADDING_CALL = "call('GET', STEP)";

const sources = readdirSync('src', { recursive: true, encoding: 'utf8' })
  .filter((name) => /\.(?:ts|lua)$/.test(name))
  .map((name) => ({ path: resolve('src', name), text: readFileSync(`src/${name}`, 'utf8') }));

/** Most scripts are private to their modules, so they are built again from their definitions. */
async function findScripts() {
  const found = [];
  for (const { path, text } of sources) {
    for (const [, name, constant, options] of text.matchAll(DEFINITION)) {
      const folder = resolve(path, '..', /as lua from '(.*)\/texts\.js'/.exec(text)![1]!);
      const file = `${folder}/${constant!.replace(/[A-Z]/g, '-$&').toLowerCase()}.lua`;
      const declared = /^--- role: (\w+)$/m.exec(readFileSync(file, 'utf8'))?.[1];
      const texts = await import(`${folder}/texts.ts`);
      const more = options!.includes('REFUSE_IF_FULL') ? REFUSE_IF_FULL : {};
      const { lua } = queueScript('', texts[constant!], more);
      found.push({ name, file, lua, role: declared });
    }
  }
  return found;
}

const scripts = await findScripts();

it('finds every script that declares a role', () => {
  const declaring = sources
    .filter(({ path, text }) => path.endsWith('.lua') && /^--- role: /m.test(text))
    .map(({ path }) => path);
  expect(new Set(scripts.map(({ file }) => file))).toEqual(new Set(declaring));
  expect(scripts.length).toBeGreaterThanOrEqual(50);
});

it.each([
  ...scripts,
  { ...enqueueEvenIfFull, role: 'drains' },
  { ...withJournal(enqueueEvenIfFull), role: 'drains' },
  { ...withJournal(enqueue), role: 'adds' },
])('$name tells the store its role, and its calls agree (%#)', ({ lua, role }) => {
  expect(roleOf(lua.slice(lua.lastIndexOf('\n')))).toBe(role);
  const hasDrainingCall = DRAINING_CALL.test(lua) && !lua.includes(ADDING_CALL);
  expect(hasDrainingCall).toBe(role === 'drains');
});

it('a low disk refuses scripts only on the mail queue', () => {
  const queues = [queue, bodies, new QueueKeys('app:', 'reports')];
  expect(queues.map(({ all }) => isMailScriptKey(all[0]!))).toEqual([true, true, false]);
  expect(allKeys.filter(isMailScriptKey)).toHaveLength(2);
});

/** Every key that an object names or builds. */
function keysOf(layout: object): string[] {
  return Object.values(layout).map((key) => (typeof key === 'function' ? key('a') : key));
}

function keysOfQueue(keys: QueueKeys): string[] {
  const ofJob = keys.of({ id: 'a', parts: 1 });
  const others = [keys.workers, keys.result('a'), keys.idempotency('a'), keys.step('a')];
  return [...keys.typesOf(keys.all).map(([key]) => key), ...ofJob, ...others];
}

const allKeys = [
  ...[queue, bodies].flatMap(keysOfQueue),
  ...[mail, lists, historyKeys(NAMESPACE)].flatMap(keysOf),
  lock,
];

it('the name rules select the intended keys', () => {
  const ofJobs = [queue, bodies].flatMap((keys) => keys.of({ id: 'a', parts: 1 }));
  expect(allKeys.filter(isExternalKey)).toEqual(ofJobs);
  expect(allKeys.filter(isNewMailKey)).toEqual(ofJobs.slice(2));
  expect(allKeys.filter(wasReserved)).toEqual([
    mail.proxyKey,
    mail.reportKey,
    mail.sealedReportKey,
    lists.sealed,
  ]);
  expect(allKeys.filter(isPlaintextReservedKey)).toEqual([
    mail.proxyKey,
    mail.reportKey,
    mail.sealedReportKey,
  ]);
});

it('the scripts that drain a queue or revoke a login may write past the memory limit', () => {
  const forced = [queue.named('wake'), queue.named('settings'), queue.workers];
  const firstKeys = [queue.all[0]!, ...forced, lock, lists.sealed, lists.suppressions];
  expect(firstKeys.filter((key) => !isQueueScriptKey(key))).toEqual([]);
  expect(isQueueScriptKey(mail.sessions)).toBe(false);
  const table = new KeyRuleTable(new Map());
  const declared = [...firstKeys, `${NAMESPACE}queues`, `${NAMESPACE}removed`];
  expect(declared.filter((key) => !table.declares('drains', key))).toEqual([]);
  expect(table.declares('drains', mail.sessions)).toBe(false);
});

it('of a mail node that declares nothing, only sessions and caches can be evicted', () => {
  const database = new Keyspace().database(0);
  for (const keys of [queue, bodies]) {
    const counts = new HashValue();
    counts.set('enqueued', '1');
    database.set(keys.named('counts'), counts);
  }
  database.set(mail.proxyKey, 'ab'.repeat(32));
  const protectedKeys = new ProtectedKeys(database.table, null);
  expect(allKeys.filter((key) => !protectedKeys.has(key))).toEqual([
    mail.sessions,
    mail.greylist,
    mail.recipient('a'),
    mail.session('a'),
    mail.stsPolicy('a'),
  ]);
});
