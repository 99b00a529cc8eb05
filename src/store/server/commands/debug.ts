// DEBUG, as far as clients and test suites need it. Subcommands that read data are in
// commands/debug.ts. DEBUG SLEEP delays one connection; in a transaction or a script, which
// nothing may interrupt, it stops the node.

import { reasonOf } from '../../../base/errors.js';
import { parseDouble } from '../../../base/text/numbers.js';
import type { CommandContext } from '../../commands/spec.js';
import { WORK_PER_MS, work } from '../../keyspace/work.js';
import { blockThread } from '../../platform/stop-thread.js';
import { waitUntil } from '../../platform/wait-until.js';
import {
  AttributedReply,
  BigNumberReply,
  DoubleReply,
  ErrorReply,
  MapReply,
  NULL_ARRAY,
  OK,
  PushReply,
  type Reply,
  SetReply,
  VerbatimReply,
} from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, type ServerCommand, type ServerResult } from '../command.js';
import type { Server } from '../server.js';
import { populateCommand } from './populate.js';
import { ADMIN, ALWAYS, inScripts, refusal, rowsOf } from './row.js';

const row = rowsOf('server', 'node');

const EXISTS_ALREADY = refusal(
  'Error trying to load the RDB dump: its keys already exist. Use MERGE',
);

/** A day; longer is a mistake. */
const SLEEP_MAX_SECONDS = 86_400;
/** The limit in a transaction or script, where sleeping blocks the whole node. */
const BLOCKING_SLEEP_MAX_SECONDS = 1;

/** Parses seconds, up to `most`, and returns milliseconds. */
function parseSleepMs(text: string, most: number): number | ErrorReply {
  const seconds = parseDouble(text);
  const isPossible = seconds !== null && seconds >= 0 && seconds <= most;
  return isPossible ? seconds * 1000 : refusal(`DEBUG SLEEP takes seconds from 0 to ${most} here`);
}

function sleep(client: Client, args: readonly string[], server: Server): ServerResult {
  const ms = parseSleepMs(
    args[2]!,
    client.inMulti ? BLOCKING_SLEEP_MAX_SECONDS : SLEEP_MAX_SECONDS,
  );
  if (typeof ms !== 'number') return ms;
  if (client.inMulti) {
    blockThread(ms);
    return OK;
  }
  server.clock.after(ms, () => {
    if (server.clients.has(client.id)) client.resolve(OK, ms * 1000);
  });
  return DEFERRED;
}

/** Sleeping is charged as work, so it counts against the script's time limit. */
function sleepInScript({ stop }: CommandContext, args: readonly string[]): Reply {
  const ms = parseSleepMs(args[2]!, BLOCKING_SLEEP_MAX_SECONDS);
  if (typeof ms !== 'number') return ms;
  work.units += Math.floor(ms * WORK_PER_MS);
  stop(ms);
  return OK;
}

/** Any number but 0 enables active expiry, as in Redis. */
function setActiveExpire(_client: Client, args: readonly string[], server: Server): Reply {
  const isOn = Number.parseInt(args[2]!, 10) !== 0;
  server.group.entries.activeExpiry = isOn;
  server.expiresOnRead = !isOn;
  return OK;
}

/**
 * Writes and verifies a snapshot. Reloading it is unnecessary, since it equals the state in memory.
 * As in Redis, NOFLUSH without MERGE fails if there is any data. NOSAVE has no effect, because the
 * data on disk is always current.
 */
function reload(client: Client, args: readonly string[], { clock, group }: Server): ServerResult {
  const words = new Set(args.slice(2).map((word) => word.toLowerCase()));
  const isKnown = [...words].every((word) => /^(?:noflush|merge|nosave)$/.test(word));
  if (!isKnown) return refusal('DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.');
  const { keyspace, scripting } = group.machine;
  const isEmpty = keyspace.size === 0 && (scripting?.functions.libraries.length ?? 0) === 0;
  const clashes = words.has('noflush') && !words.has('merge') && !isEmpty;
  const isFree = (): boolean => !group.persistence().snapshotRunning;
  waitUntil(clock, Number.POSITIVE_INFINITY, isFree)
    .then(() => group.services.snapshots.take(true))
    .then(
      () => client.resolve(clashes ? EXISTS_ALREADY : OK),
      (error: unknown) => client.resolve(refusal(`Snapshot failed: ${reasonOf(error)}`)),
    );
  return DEFERRED;
}

/** One reply of each type, to test decoders (DEBUG PROTOCOL). */
const SAMPLE_REPLIES: Readonly<Record<string, Reply>> = {
  string: 'Hello World',
  integer: 12345,
  double: new DoubleReply(3141 / 1000),
  null: null,
  array: [0, 1, 2],
  nullarray: NULL_ARRAY,
  set: new SetReply([0, 1, 2]),
  map: new MapReply([0, false, 1, true, 2, false]),
  push: new PushReply(['server-cpu-usage', 42]),
  verbatim: new VerbatimReply('txt', 'This is a verbatim\nstring'),
  attrib: new AttributedReply(
    ['key-popularity', ['key:123', 90]],
    'Some real reply following the attribute',
  ),
  bignum: new BigNumberReply('1234567999999999999999999999999999999'),
  true: true,
  false: false,
};

function debugProtocol(args: readonly string[]): Reply {
  const name = args[2]!.toLowerCase();
  if (Object.hasOwn(SAMPLE_REPLIES, name)) return SAMPLE_REPLIES[name]!;
  return refusal(
    `Wrong protocol type name. Please use one of: ${Object.keys(SAMPLE_REPLIES).join('|')}`,
  );
}

function unknownSubcommand(_client: Client, args: readonly string[]): Reply {
  return refusal(`unknown subcommand '${args[1]}'. Try DEBUG HELP.`);
}

function error(_client: Client, args: readonly string[]): Reply {
  return new ErrorReply(args[2]!.replace(/[\r\n]+/g, ' '));
}

export const debugCommands: readonly ServerCommand[] = [
  row('debug', -2, ADMIN, unknownSubcommand, {
    docs: ['1.0.0', 'Depends on subcommand.', 'Functions for tests.'],
  }),
  row('debug|sleep', 3, ['admin', ...ALWAYS], sleep, {
    scope: 'connection',
    run: inScripts(sleepInScript),
    docs: ['1.0.0', 'O(1)', 'Delays this connection for some seconds; others are served.'],
  }),
  row('debug|reload', -2, [...ADMIN, 'no_multi'], reload, {
    differs: 'The data is written, read back and compared, while others are served.',
    docs: ['1.0.0', 'O(N)', 'Checks that the data can be loaded from disk.'],
  }),
  row('debug|loadaof', 2, [...ADMIN, 'no_multi'], reload, {
    differs: 'It does the same as `DEBUG RELOAD`.',
    docs: ['1.0.0', 'O(N)', 'Checks that the data can be loaded from disk.'],
  }),
  row('debug|protocol', 3, ['admin', ...ALWAYS], (_client, args) => debugProtocol(args), {
    scope: 'connection',
    run: inScripts((_context, args) => debugProtocol(args)),
    docs: ['1.0.0', 'O(1)', 'Returns an example of a reply type.'],
  }),
  populateCommand,
  row('debug|error', 3, ADMIN, error, {
    scope: 'connection',
    docs: ['1.0.0', 'O(1)', 'Returns an error with the text given.'],
  }),
  row('debug|set-active-expire', 3, ADMIN, setActiveExpire, {
    differs: 'It applies to the leader. Any read expires all keys that are due.',
    docs: ['1.0.0', 'O(1)', 'Enables or disables active expiry.'],
  }),
  row('debug|set-disable-deny-scripts', 3, ADMIN, () => OK, {
    docs: ['1.0.0', 'O(1)', 'Does nothing.'],
  }),
  row('debug|replybuffer', -3, ADMIN, () => OK, {
    docs: ['1.0.0', 'O(1)', 'Does nothing.'],
  }),
];
