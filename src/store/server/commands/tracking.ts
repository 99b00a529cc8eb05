// CLIENT TRACKING and the related commands for client-side caching.

import { argument, integer } from '../../commands/arguments.js';
import { SYNTAX } from '../../commands/errors.js';
import type { Args } from '../../commands/spec.js';
import { type ErrorReply, mapReply, OK, type Reply, SetReply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { ServerCommand } from '../command.js';
import type { Server } from '../server.js';
import { Tracking, type TrackingOptions } from '../tracking/tracking.js';
import { NO_SCRIPT, refusal, rowsOf } from './row.js';

interface Options {
  redirect: number;
  readonly prefixes: string[];
  /** BCAST, OPTIN, OPTOUT and NOLOOP, in lower case. */
  readonly flags: Set<string>;
}

const FLAGS = ['bcast', 'optin', 'optout', 'noloop'];

function parseOptions(args: Args, server: Server): Options {
  const options: Options = { redirect: 0, prefixes: [], flags: new Set() };
  for (let at = 3; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    if (FLAGS.includes(word)) {
      options.flags.add(word);
    } else if (word === 'prefix') {
      options.prefixes.push(argument(args, ++at));
    } else if (word === 'redirect') {
      if (options.redirect !== 0)
        throw refusal('A client can only redirect to a single other client');
      options.redirect = integer(argument(args, ++at));
      if (!server.clients.has(options.redirect)) {
        throw refusal('The client ID you want redirect to does not exist');
      }
    } else {
      throw SYNTAX;
    }
  }
  return options;
}

/** Limit per client, because the overlap check is quadratic. */
const PREFIXES_MAX = 1000;

/** Validates the options against each other and against the client's current tracking mode. */
function validateOptions({ flags, prefixes, redirect }: Options, client: Client): TrackingOptions {
  const old = client.tracking;
  const [isBcast, isOptIn, isOptOut] = ['bcast', 'optin', 'optout'].map((flag) => flags.has(flag));
  if (!isBcast && prefixes.length > 0) {
    throw refusal('PREFIX option requires BCAST mode to be enabled');
  }
  if (old !== null && (old.mode === 'bcast') !== isBcast) throw switchError('BCAST mode on/off');
  if (isBcast && (isOptIn || isOptOut)) {
    throw refusal('OPTIN and OPTOUT are not compatible with BCAST');
  }
  if (isOptIn && isOptOut) throw refusal("You can't specify both OPTIN mode and OPTOUT mode");
  if ((isOptIn && old?.mode === 'optout') || (isOptOut && old?.mode === 'optin')) {
    throw switchError('OPTIN/OPTOUT mode');
  }
  const [mode = 'all'] = (['bcast', 'optin', 'optout'] as const).filter((flag) => flags.has(flag));
  checkPrefixes(prefixes, [...(old?.prefixes ?? [])].sort());
  const wanted = isBcast && prefixes.length === 0 ? [''] : prefixes;
  return { mode, prefixes: new Set(wanted), noLoop: flags.has('noloop'), redirect };
}

function switchError(what: string): ErrorReply {
  return refusal(
    `You can't switch ${what} before disabling tracking for this client, and then re-enabling it ` +
      'with a different mode.',
  );
}

/** Rejects overlapping prefixes, which would cause duplicate invalidations. */
function checkPrefixes(added: Args, existing: Args): void {
  if (added.length + existing.length > PREFIXES_MAX) {
    throw refusal(`A client can have up to ${PREFIXES_MAX} prefixes`);
  }
  added.forEach((prefix, at) => {
    const overlaps = (other: string): boolean =>
      other.startsWith(prefix) || prefix.startsWith(other);
    const old = existing.find(overlaps);
    const other = old ?? added.slice(at + 1).find(overlaps);
    if (other === undefined) return;
    const which = old === undefined ? 'another provided' : 'an existing';
    throw refusal(
      `Prefix '${prefix}' overlaps with ${which} prefix '${other}'. ` +
        'Prefixes for a single client must not overlap.',
    );
  });
}

function clientTracking(client: Client, args: Args, server: Server): Reply {
  const options = parseOptions(args, server);
  const word = args[2]!.toLowerCase();
  if (word !== 'on' && word !== 'off') throw SYNTAX;
  if (word === 'off') Tracking.of(server).stop(client);
  else if (client.inExec) throw notInMulti('CLIENT TRACKING ON');
  else Tracking.of(server).start(client, validateOptions(options, client));
  return OK;
}

/** Inside MULTI, these commands would take effect only after the transaction's reads. */
function notInMulti(command: string): ErrorReply {
  return refusal(`${command} is not allowed inside a transaction: call it before MULTI`);
}

function clientCaching(client: Client, args: Args): Reply {
  const { tracking } = client;
  if (tracking === null) {
    return refusal(
      'CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or ' +
        'OPTOUT mode enabled',
    );
  }
  const word = args[2]!.toLowerCase();
  if (word !== 'yes' && word !== 'no') return SYNTAX;
  const mode = word === 'yes' ? 'optin' : 'optout';
  if (tracking.mode !== mode) {
    const given = word.toUpperCase();
    const needed = mode.toUpperCase();
    return refusal(
      `CLIENT CACHING ${given} is only valid when tracking is enabled in ${needed} mode.`,
    );
  }
  if (client.inExec) return notInMulti('CLIENT CACHING');
  tracking.markNextCommand();
  return OK;
}

function trackingInfo({ tracking }: Client): Reply {
  if (tracking === null)
    return mapReply({ flags: new SetReply(['off']), redirect: -1, prefixes: [] });
  const { mode, noLoop, redirect, redirectBroken } = tracking;
  const flags = ['on'];
  if (mode !== 'all') flags.push(mode);
  if (tracking.caching) flags.push(mode === 'optin' ? 'caching-yes' : 'caching-no');
  if (noLoop) flags.push('noloop');
  if (redirectBroken) flags.push('broken_redirect');
  const prefixes = [...tracking.prefixes].sort();
  return mapReply({ flags: new SetReply(flags), redirect, prefixes });
}

const row = rowsOf('connection', 'connection');

export const trackingCommands: readonly ServerCommand[] = [
  row('client|tracking', -3, NO_SCRIPT, clientTracking, {
    differs: 'With `NOLOOP`, a key stays tracked after the client itself has changed it.',
    docs: ['6.0.0', 'O(1)', 'Sets whether this client is told when keys that it has read change.'],
  }),
  row('client|caching', 3, NO_SCRIPT, clientCaching, {
    immediate: true,
    docs: ['6.0.0', 'O(1)', 'Sets whether the keys that the next command reads are tracked.'],
  }),
  row('client|getredir', 2, NO_SCRIPT, ({ tracking }) => tracking?.redirect ?? -1, {
    docs: ['6.0.0', 'O(1)', 'Returns the connection that gets the invalidation messages.'],
  }),
  row('client|trackinginfo', 2, NO_SCRIPT, trackingInfo, {
    docs: ['6.2.0', 'O(1)', 'Returns what CLIENT TRACKING has set for this connection.'],
  }),
];
