// Valkey 9's filters for CLIENT LIST and CLIENT KILL. A NOT- prefix negates a filter. If a filter
// is repeated, the last one wins. SCOPE, which Valkey lacks, says whether other members take part.

import { splitHostPort } from '../../../base/addresses/host-port.js';
import { databaseIndex, integer } from '../../commands/arguments.js';
import { SYNTAX } from '../../commands/errors.js';
import { ErrorReply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { clientTypeOf, FLAG_LETTERS, flagsOf, isOfType } from '../info/client-line.js';
import type { Server } from '../server.js';
import { refusal } from './row.js';

type ClientPredicate = (client: Client) => boolean;

export interface ClientFilter {
  /** The requested client IDs, in order; null for all clients. */
  readonly ids: readonly number[] | null;
  readonly skipMe: boolean;
  readonly tests: readonly ClientPredicate[];
  /** The lower-case names of the filters behind `tests`. */
  readonly names: ReadonlySet<string>;
  /** Null without SCOPE. */
  readonly scope: 'node' | 'shard' | null;
}

function parseSecondsToMs(name: string, text: string): number {
  const seconds = integer(text, refusal(`${name} is not an integer or out of range`));
  if (seconds < 1) throw refusal(`${name} should be greater than 0`);
  return seconds * 1000;
}

function rejectUnknownLetters(text: string, known: string, name: string): void {
  const unknown = [...text].filter((letter) => !known.includes(letter)).join('');
  if (unknown !== '') throw refusal(`Unknown ${name} found in the provided filter: ${unknown}`);
}

/** A client that has declared nothing matches no value, not even an empty one. */
function declared(field: 'name' | 'libName' | 'libVersion'): (value: string) => ClientPredicate {
  return (value) => (client) => value !== '' && client.metadata[field] === value;
}

/** Each function builds a predicate from its argument, or throws Valkey's error. */
const FILTERS: Readonly<Record<string, (value: string, server: Server) => ClientPredicate>> = {
  type(value) {
    const type = clientTypeOf(value);
    if (type === undefined) throw refusal(`Unknown client type '${value}'`);
    return (client) => isOfType(client, type);
  },
  addr: (value) => (client) => client.remote === value,
  laddr: (value) => (client) => client.local === value,
  ip: (value) => (client) => splitHostPort(client.remote).host === value,
  user(value, { access }) {
    const user = access.users.find(value);
    if (user === undefined) throw refusal(`No such user '${value}'`);
    return (client) => client.user === user;
  },
  maxage(value, { group }) {
    const age = parseSecondsToMs('maxage', value);
    const now = group.now();
    return (client) => now - client.connectedAt >= age;
  },
  idle(value, { group }) {
    const idle = parseSecondsToMs('idle', value);
    const now = group.now();
    return (client) => now - client.activity.lastActiveAt >= idle;
  },
  flags(value) {
    rejectUnknownLetters(value, FLAG_LETTERS, 'flags');
    return (client) => [...value].every((letter) => flagsOf(client).includes(letter));
  },
  name: declared('name'),
  'lib-name': declared('libName'),
  'lib-ver': declared('libVersion'),
  db(value) {
    const db = databaseIndex(value);
    if (db instanceof ErrorReply) throw refusal('DB number should be between 0 and 15');
    return (client) => client.db === db;
  },
  capa(value) {
    rejectUnknownLetters(value, 'r', 'capa');
    return (client) => value === '' || client.metadata.followsRedirects;
  },
};

const INVALID_ID_ERRORS = {
  list: refusal('Invalid client ID'),
  kill: refusal('client-id should be greater than 0'),
} as const;

/** Parses the filters starting at args[2]. CLIENT KILL skips the caller by default. */
export function readFilter(
  args: readonly string[],
  server: Server,
  purpose: 'list' | 'kill',
): ClientFilter {
  const badId = INVALID_ID_ERRORS[purpose];
  const tests = new Map<string, ClientPredicate>();
  let ids: readonly number[] | null = null;
  let scope: ClientFilter['scope'] = null;
  let skips = purpose === 'kill';
  for (let at = 2; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    const value = args[++at];
    if (value === undefined) throw SYNTAX;
    const name = word.replace(/^not-/, '');
    if (name === 'id') {
      const found = [parseClientId(value, badId)];
      while (at + 1 < args.length && isId(args[at + 1]!, purpose)) {
        found.push(parseClientId(args[++at]!, badId));
      }
      if (word === 'id') ids = found;
      else tests.set(word, (client) => !found.includes(client.id));
    } else if (word === 'skipme') {
      if (!/^(?:yes|no)$/i.test(value)) throw SYNTAX;
      skips = value.toLowerCase() === 'yes';
    } else if (word === 'scope') {
      scope = parseScope(value);
    } else {
      if (!Object.hasOwn(FILTERS, name)) throw SYNTAX;
      const test = FILTERS[name]!(value, server);
      tests.set(word, word === name ? test : (client) => !test(client));
    }
  }
  return { ids, skipMe: skips, tests: [...tests.values()], names: new Set(tests.keys()), scope };
}

export function parseScope(text: string): 'node' | 'shard' {
  const scope = text.toLowerCase();
  if (scope !== 'node' && scope !== 'shard') throw refusal('SCOPE must be NODE or SHARD');
  return scope;
}

/** An unknown word is an invalid ID for CLIENT LIST, but a syntax error for CLIENT KILL. */
function isId(word: string, purpose: 'list' | 'kill'): boolean {
  if (purpose === 'kill') return /^\d+$/.test(word);
  const name = word.toLowerCase().replace(/^not-/, '');
  return !['skipme', 'scope', 'id'].includes(name) && !Object.hasOwn(FILTERS, name);
}

function parseClientId(text: string, error: ErrorReply): number {
  const id = integer(text, error);
  if (id < 1) throw error;
  return id;
}

/** Returns the matching clients. `self` is the caller, or null if it is on another member. */
export function filtered({ clients }: Server, self: Client | null, filter: ClientFilter): Client[] {
  const { ids, skipMe, tests } = filter;
  const candidates = ids === null ? [...clients.values()] : ids.map((id) => clients.get(id));
  return candidates
    .filter((client) => client !== undefined)
    .filter((client) => !(skipMe && client === self) && tests.every((test) => test(client)));
}
