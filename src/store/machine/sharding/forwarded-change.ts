// Applies a client's change of users, settings or functions at the shard that owns slot 0. Any node
// of the cluster may have received it (server/sharding/forwarding.ts).
//
// - A retry has the same id, and gets the first result.
// - A repeat has a new id, because the client has sent the command to several nodes. It succeeds
//   without effect, even where running it again would fail or add a second ACL selector.

import { sha1Hex } from '../../base/sha1.js';
import { arityMatches, type Catalogue } from '../../commands/catalogue.js';
import { noPermission } from '../../commands/permissions.js';
import type { FunctionLibraries } from '../../commands/scripting/function-libraries.js';
import type { Args } from '../../commands/spec.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { NODE, type User, type Users } from '../acl/users.js';
import type { ChangeOutcome } from './change-receipts.js';
import { COMMON_SLOT, refusal, type SlotState } from './slot-state.js';

/** An internal command, absent from the command table. It replies with a JSON ChangeOutcome. */
export const FORWARDED_COMMAND = 'FORWARDED';

export interface ForwardedChange {
  readonly id: string;
  /** The epoch of slot 0. A delayed copy must not apply after the slot has left and returned. */
  readonly epoch: number;
  /** In the owner's replicated time, ms. */
  readonly expiresAt: number;
  readonly user: Pick<User, 'number' | 'name'>;
  /** The client's selected database, on which its permissions may depend. */
  readonly db: number;
  readonly commands: readonly Args[];
}

/** Promises that this shard has not applied the change and never will. */
export const OWNER_CHANGED = new ErrorReply('GONE the owner of slot 0 has changed');
const SLOT_FROZEN = new ErrorReply('TRYAGAIN slot 0 is migrating');
const EXPIRED = new ErrorReply('TRYAGAIN the change arrived too late');
const TOO_MANY_CHANGES = new ErrorReply('TRYAGAIN too many recent changes');
const MALFORMED = refusal('malformed message between shards');
const NO_USER = new ErrorReply('NOPERM The user of this connection no longer exists');

/** Prefixes each command with its argument count, which avoids escaping. */
export function encodeChange({ id, epoch, expiresAt, user, db, commands }: ForwardedChange): Args {
  const head = [id, epoch, expiresAt, db, user.number, user.name].map(String);
  return head.concat(commands.flatMap((args) => [String(args.length), ...args]));
}

/** Null if the words are malformed, or contain a command that does not change shared state. */
export function decodeChange(words: Args, catalogue: Catalogue): ForwardedChange | null {
  const [id = '', epoch, expiresAt, db, number, name = '', ...rest] = words;
  const isNumeral = (text = ''): boolean => /^\d{1,15}$/.test(text);
  if (![epoch, expiresAt, db, number].every(isNumeral) || rest.length === 0) return null;
  const commands: Args[] = [];
  for (let at = 0; at < rest.length;) {
    const count = isNumeral(rest[at]) ? Number(rest[at]) : 0;
    const args = rest.slice(at + 1, at + 1 + count);
    const row = count > 0 && args.length === count ? catalogue.find(args) : null;
    if (row === null || !row.changesCommon || !arityMatches(row, count)) return null;
    commands.push(args);
    at += count + 1;
  }
  const user = { number: Number(number), name };
  return { id, epoch: Number(epoch), expiresAt: Number(expiresAt), user, db: Number(db), commands };
}

export function replyOf({ reply, isError }: ChangeOutcome): Reply {
  return isError ? new ErrorReply(String(reply)) : (reply ?? OK);
}

interface Dependencies {
  readonly slots: SlotState;
  readonly users: Users;
  readonly functions: FunctionLibraries | null;
  readonly catalogue: Catalogue;
  /** Executes a command without checking permissions. */
  readonly run: (args: Args) => Reply;
}

export class ForwardedChanges {
  readonly #deps: Dependencies;

  constructor(parts: Dependencies) {
    this.#deps = parts;
  }

  apply(words: Args, now: number): Reply {
    const { slots, catalogue } = this.#deps;
    const { receipts } = slots.common;
    const change = decodeChange(words, catalogue);
    if (change === null) return MALFORMED;
    if (slots.map === null) return refusal('there is only one group');
    const { id, epoch, expiresAt, commands } = change;
    if (expiresAt <= now) return EXPIRED;
    receipts.dropExpired(now);
    const known = receipts.withId(id);
    if (known !== undefined) return JSON.stringify(known.outcome);
    if (!slots.owns(COMMON_SLOT) || slots.map.epochOf(COMMON_SLOT) !== epoch) return OWNER_CHANGED;
    if (slots.isFrozen(COMMON_SLOT)) return SLOT_FROZEN;
    if (receipts.isFull) return TOO_MANY_CHANGES;
    const answer = this.#permissionError(change) ?? this.#replyToRepeat(commands);
    const outcome = outcomeOf(answer ?? this.#runCommands(commands), slots.common.version);
    const fingerprint = answer === null && !outcome.isError ? this.#fingerprint(commands) : '';
    receipts.add({ id, expiresAt, fingerprint, outcome });
    return JSON.stringify(outcome);
  }

  /** The sender has checked the user too, but its copy of the users may be out of date. */
  #permissionError({ user: { number, name }, db, commands }: ForwardedChange): ErrorReply | null {
    if (number === NODE) return null;
    const user = this.#deps.users.find(name);
    if (user?.number !== number) return NO_USER;
    const { permissions } = user;
    if (permissions === null) return null;
    for (const args of commands) {
      const row = this.#deps.catalogue.find(args)!;
      const denial = permissions.denial(row, args, db);
      if (denial !== null) return noPermission(permissions, row, denial);
    }
    return null;
  }

  #runCommands(commands: readonly Args[]): Reply {
    let reply: Reply = OK;
    for (const args of commands) {
      reply = this.#deps.run(args);
      if (reply instanceof ErrorReply) break;
    }
    return reply;
  }

  /** Null unless the same change is already in effect. */
  #replyToRepeat(commands: readonly Args[]): Reply {
    const { slots, functions } = this.#deps;
    const [, , payload = '', ...options] = commands[0]!;
    const name = this.#singleCommandName(commands);
    if (name === 'function|load') {
      return options.length === 0 ? (functions?.nameOfCode(payload) ?? null) : null;
    }
    if (name === 'function|restore' && /^(?:append)?$/i.test(options.join())) {
      return functions?.hasAllOf(payload) ? OK : null;
    }
    const receipt = slots.common.receipts.withFingerprint(this.#fingerprint(commands));
    return receipt === undefined ? null : replyOf(receipt.outcome);
  }

  /** A digest of a command and of the present state of its target; empty if it is idempotent. */
  #fingerprint(commands: readonly Args[]): string {
    const { users, functions } = this.#deps;
    const name = this.#singleCommandName(commands);
    const args = commands[0]!.slice(2);
    const digest = (state: unknown): string => sha1Hex(JSON.stringify([name, args, state]));
    switch (name) {
      case 'function|delete':
        return digest(functions?.libraries.some((library) => library.name === args[0]));
      case 'acl|deluser':
        return digest(args.map((user) => users.find(user)?.number));
      case 'acl|setuser':
        return digest(users.find(args[0]!)?.rules.toString());
      default:
        return '';
    }
  }

  #singleCommandName(commands: readonly Args[]): string {
    return commands.length === 1 ? this.#deps.catalogue.find(commands[0]!)!.name : '';
  }
}

/** Error texts can quote a client's arguments, and receipts keep them. */
const ERROR_LENGTH_MAX = 1000;

function outcomeOf(reply: Reply, version: number): ChangeOutcome {
  if (reply instanceof ErrorReply) {
    return { reply: reply.text.slice(0, ERROR_LENGTH_MAX), isError: true, version };
  }
  const isValue = typeof reply === 'string' || typeof reply === 'number';
  return { reply: isValue ? reply : null, isError: false, version };
}
