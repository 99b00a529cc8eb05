// Checks, when a command runs, that this shard owns its keys and that no migration has frozen them.

import { BASE_LEVEL, SHARD_CHANNELS_LEVEL } from '../../../base/feature-levels.js';
import { KeySpan, keySlot } from '../../../base/protocol/key-slot.js';
import { arityMatches } from '../../commands/catalogue.js';
import { keyPositions } from '../../commands/key-specifications.js';
import type { Command } from '../../commands/spec.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { footprintAt } from '../replay/footprints.js';
import { COMMON_SLOT, refusal, type SlotState } from './slot-state.js';

const NOT_EXECUTED = 'TRYAGAIN The slot was about to move. The command was not executed';

/** The reply to a write that was not executed because its slot is frozen for a migration. */
export class Undecided extends ErrorReply {
  /** -1 for a command on all keys. */
  readonly slot: number;

  constructor(slot: number) {
    super(NOT_EXECUTED);
    this.slot = slot;
  }
}

const NO_OWNER = new ErrorReply('CLUSTERDOWN Hash slot not served');
const NOT_LOCAL = new ErrorReply(
  'ERR Script attempted to access a non local key in a cluster node',
);

export class SlotGuard {
  /** The feature level of the cluster. */
  level = BASE_LEVEL;
  readonly #state: SlotState;
  /** Caches the keys of the last command if they are writable, which holds for its whole script. */
  readonly #writableKeys = new KeySpan();

  constructor(state: SlotState) {
    this.#state = state;
  }

  /** The error that prevents a command from running on this shard now; null if it may run. */
  refusal(command: Command, args: readonly string[], writes: boolean): ErrorReply | null {
    // With a wrong number of arguments, keys may be missing. The command then fails by itself.
    if (this.#state.map === null || !arityMatches(command, args.length)) return null;
    const positions = this.#keyPositions(command, args);
    const slot = positions.length > 1 ? this.#writableKeys.setTo(args, positions) : -1;
    if (slot >= 0 && this.#state.owns(slot) && !this.#state.isFrozen(slot)) return null;
    this.#writableKeys.clear();
    return this.#checkEachKey(command, args, positions, writes);
  }

  /** For a command of the script that `refusal` has just admitted. */
  refusalInScript(command: Command, args: readonly string[], writes: boolean): ErrorReply | null {
    const refused = this.#checkEachKey(command, args, this.#keyPositions(command, args), writes);
    return refused === null || refused instanceof Undecided ? refused : NOT_LOCAL;
  }

  /** Fast path for `refusalInScript`: the command's only key is in the script's slot. */
  isLikeScript({ onlyKeyAt }: Command, args: readonly string[]): boolean {
    return onlyKeyAt > 0 && this.#writableKeys.has(args[onlyKeyAt]!);
  }

  #keyPositions(command: Command, args: readonly string[]): readonly number[] {
    return keyPositions(footprintAt(command, this.level).keys, args);
  }

  #checkEachKey(
    command: Command,
    args: readonly string[],
    positions: readonly number[],
    writes: boolean,
  ): ErrorReply | null {
    for (const at of positions) {
      const key = args[at]!;
      const refused = this.#writableKeys.has(key) ? null : this.refusalOf(keySlot(key), writes);
      if (refused !== null) return refused;
    }
    if (!writes) return null;
    if (command.name === 'spublish' && this.level >= SHARD_CHANNELS_LEVEL) {
      // Subscribers stay here while the slot is frozen, so only a handover refuses the message.
      return this.refusalOf(keySlot(args[1] ?? ''), false);
    }
    if (command.changesCommon) return this.refusalOf(COMMON_SLOT, true);
    return changesAll(command) && this.#state.isUndecided ? new Undecided(-1) : null;
  }

  refusalOf(slot: number, writes: boolean): ErrorReply | null {
    const map = this.#state.map!;
    if (this.#state.owns(slot))
      return writes && this.#state.isFrozen(slot) ? new Undecided(slot) : null;
    const member = map.shards.get(map.ownerOf(slot))?.members[0];
    return member === undefined || this.#state.lost.has(slot) ? NO_OWNER : movedTo(slot, member);
  }
}

/** As in Redis, an IPv6 address has no brackets: clients split at the last colon. */
export function movedTo(slot: number, { host, port }: { host: string; port: number }): ErrorReply {
  return new ErrorReply(`MOVED ${slot} ${host}:${port}`);
}

/**
 * Clients retry after TRYAGAIN. If a script reaches a frozen slot after something was written, this
 * replaces its error with one that they do not retry.
 */
export function withoutRetry(reply: Reply): Reply {
  if (!(reply instanceof ErrorReply && reply.text.startsWith(NOT_EXECUTED))) return reply;
  const location = reply.text.slice(NOT_EXECUTED.length);
  return refusal(
    `Script attempted to write an undeclared key in a migrating slot; earlier writes stay.${location}`,
  );
}

/** True for commands that change whole databases, such as FLUSHALL. */
export function changesAll({ keys, databases, flags }: Command): boolean {
  return databases !== null && keys.length === 0 && flags.includes('write');
}
