// Forwards a client's change of users, settings or functions to the shard that owns slot 0, where
// machine/sharding/forwarded-change.ts applies it. The client gets its reply once the change has
// propagated back to this node. Nodes of the owner take the same path without a link.

import {
  classifyReply,
  hasErrorCode,
  type NotExecutedCode,
} from '../../../base/protocol/error-replies.js';
import { pause, settledWithin, within } from '../../../platform/time/deadline.js';
import { SYNTAX } from '../../commands/errors.js';
import { NODE } from '../../machine/acl/users.js';
import type { ChangeOutcome } from '../../machine/sharding/change-receipts.js';
import type { Section } from '../../machine/sharding/common-state.js';
import {
  decodeChange,
  encodeChange,
  FORWARDED_COMMAND,
  type ForwardedChange,
  OWNER_CHANGED,
  replyOf,
} from '../../machine/sharding/forwarded-change.js';
import { COMMON_SLOT } from '../../machine/sharding/slot-state.js';
import { waitUntil } from '../../platform/wait-until.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { InternalWrite } from '../internal-write.js';
import type { Server } from '../server.js';
import { RefusedError, type ShardLink, sanitizeErrorMessage } from './link.js';
import { Shards } from './shards.js';

type Commands = ForwardedChange['commands'];

const RETRY_MS = 100;
/** How long the owner recognizes retries and repeats of a change. */
const DEDUP_WINDOW_MS = 60_000;
/** The longest that the owner's reply waits for other shards. */
const PROPAGATION_WAIT_MS = 2000;
/** After these errors the owner has not executed the attempt, and a later one may succeed. */
const RETRY_CODES: readonly NotExecutedCode[] = ['TRYAGAIN', 'CLUSTERDOWN', 'LOADING', 'BUSY'];

const UNCONFIRMED = new ErrorReply(
  'UNKNOWN outcome: the shard that owns slot 0 did not answer in time; the change may or may not ' +
    'have been applied',
);
const NOT_PROPAGATED = new ErrorReply(
  'UNKNOWN outcome: the shard that owns slot 0 applied the change, but it has not reached this node',
);

/** True if the cluster has several shards, and one of them owns slot 0. */
export function forwardsChanges(server: Server): boolean {
  const { map, self } = server.group.machine.slots;
  if (map === null || Shards.of(server) === null) return false;
  return self !== '' && map.shards.size > 0 && map.ownerOf(COMMON_SLOT) !== '';
}

/** The caller has checked the client's permissions and `forwardsChanges`. */
export function forwardChange(
  server: Server,
  client: Client,
  commands: Commands,
  onEnd: (reply: Reply) => void,
): void {
  void new ChangeForwarder(Shards.of(server)!, client, commands).run().then((reply) => {
    client.activity.noteWrite(server.group.appliedIndex);
    onEnd(reply);
  });
}

/** Forwards a change that this node makes itself. Another shard must own slot 0. */
export function forwardOwnChange(server: Server, commands: Commands): Promise<Reply> {
  const sender = { user: server.group.machine.users.node, db: 0 };
  return new ChangeForwarder(Shards.of(server)!, sender, commands).run();
}

/** Changes the state that all shards share, in this node's name. */
export function writeOwnChange(server: Server, command: readonly string[]): Promise<Reply> {
  const { group } = server;
  const refused = group.refusal();
  if (refused !== null) return Promise.resolve(refused);
  if (forwardsChanges(server)) return forwardOwnChange(server, [command]);
  return new Promise((resolve) => group.write(new InternalWrite(command, 0, NODE, resolve)));
}

/**
 * GROUPS FORWARD: applies a change at the owner, and sends the result to the reachable shards. It
 * waits up to `waitMs` for them.
 */
export async function acceptChange(
  shards: Shards,
  [waitMs = '', ...words]: readonly string[],
): Promise<string> {
  const { group, clock, commands: catalogue } = shards.server;
  const change = decodeChange(words, catalogue);
  if (change === null || !/^\d{1,4}$/.test(waitMs)) throw new RefusedError(SYNTAX.text);
  const grows = change.commands.some((args) => catalogue.find(args)!.flags.includes('denyoom'));
  const refusal = group.refusal() ?? (grows ? group.growthRefusal : null);
  if (refusal !== null) throw new RefusedError(refusal.text);
  const answer = String(await shards.writeToLog([FORWARDED_COMMAND, ...words]));
  if ((JSON.parse(answer) as ChangeOutcome).isError) return answer;
  const deliveries = [...(shards.slots.map?.shards.values() ?? [])]
    .filter(({ isUnreachable }) => !isUnreachable)
    .map(({ id }) => shards.commonSync.deliver(id, sectionOf(change.commands)));
  await settledWithin(clock, Promise.allSettled(deliveries), Number(waitMs));
  return answer;
}

function sectionOf([first]: Commands): Section {
  return first![0]!.toLowerCase() === 'function' ? 'functions' : 'users';
}

interface ForwardedRequest {
  readonly owner: string;
  readonly words: readonly string[];
}

/** One change, with its retries until `write_timeout`. */
class ChangeForwarder {
  readonly #shards: Shards;
  readonly #change: Omit<ForwardedChange, 'epoch' | 'expiresAt'>;
  readonly #deadline: number;
  /** A request that may have been applied. Only its owner knows, so retries must go there. */
  #unconfirmed: ForwardedRequest | null = null;
  #lastError = 'no answer';
  #hasGivenUp = false;

  constructor(shards: Shards, { user, db }: Pick<Client, 'user' | 'db'>, commands: Commands) {
    const { clock, settings } = shards.server;
    this.#shards = shards;
    this.#change = { id: shards.randomText().slice(0, 32), user, db, commands };
    this.#deadline = clock.monotonic() + settings.values.writeTimeout;
  }

  get #msLeft(): number {
    return Math.max(0, this.#deadline - this.#shards.server.clock.monotonic());
  }

  /** Never rejects. */
  async run(): Promise<Reply> {
    const { server, slots } = this.#shards;
    const { clock } = server;
    try {
      const outcome = await within(clock, this.#retry(), this.#msLeft);
      const section = sectionOf(this.#change.commands);
      const isDone = (): boolean =>
        outcome.isError || slots.common.versions[section] >= outcome.version;
      return (await waitUntil(clock, this.#msLeft, isDone)) ? replyOf(outcome) : NOT_PROPAGATED;
    } catch (error) {
      this.#hasGivenUp = true;
      if (this.#unconfirmed !== null) return UNCONFIRMED;
      if (error instanceof RefusedError) return new ErrorReply(sanitizeErrorMessage(error));
      return new ErrorReply(
        `CLUSTERDOWN The shard that owns slot 0 is unavailable (${this.#lastError}); the command was not executed`,
      );
    }
  }

  async #retry(): Promise<ChangeOutcome> {
    for (;;) {
      try {
        return JSON.parse(await this.#attempt()) as ChangeOutcome;
      } catch (error) {
        const hasMoved = error instanceof RefusedError && error.message === OWNER_CHANGED.text;
        if (hasMoved) this.#unconfirmed = null;
        const isFinal =
          error instanceof RefusedError && !hasMoved && !hasErrorCode(error, ...RETRY_CODES);
        if (this.#hasGivenUp || (isFinal && this.#unconfirmed === null)) throw error;
        this.#lastError = sanitizeErrorMessage(error);
      }
      await pause(this.#shards.server.clock, RETRY_MS);
    }
  }

  async #attempt(): Promise<string> {
    const shards = this.#shards;
    const { slots } = shards;
    // A new shard waits for the cluster's users: its own users predate joining the cluster.
    if (slots.common.versions.users === 0)
      throw new Error('ACL users have not been replicated to this shard yet');
    const owner = this.#unconfirmed?.owner ?? (slots.commonElsewhere || slots.self);
    if (owner === slots.self) return this.#send(owner, shards.server.group.now(), null);
    // On the shared link, a slow change would delay gossip, migrations and other changes.
    const link = await shards.openLink(owner);
    try {
      const { now } = await shards.exchangeOn(link).catch((error: unknown) => {
        throw new Error(sanitizeErrorMessage(error));
      });
      return await this.#send(owner, now, link);
    } finally {
      link.close();
    }
  }

  /** `now`: the owner's time. `link` is null if this shard is the owner. */
  async #send(owner: string, now: number, link: ShardLink | null): Promise<string> {
    if (this.#hasGivenUp) throw new Error('the client already has its reply');
    const earlier = this.#unconfirmed;
    const epoch = this.#shards.slots.map?.epochOf(COMMON_SLOT) ?? 0;
    const expiresAt = Math.ceil(now) + DEDUP_WINDOW_MS;
    const words = earlier?.words ?? encodeChange({ ...this.#change, epoch, expiresAt });
    this.#unconfirmed = { owner, words };
    // A slow third shard must not turn a successful change into a timeout.
    const waitMs = Math.floor(Math.min(PROPAGATION_WAIT_MS, this.#msLeft / 4));
    const args = [String(waitMs), ...words];
    try {
      if (link === null) return await acceptChange(this.#shards, args);
      link.answerMs += waitMs;
      return await link.ask('GROUPS', 'FORWARD', ...args);
    } catch (error) {
      if (error instanceof RefusedError && classifyReply(error) !== 'unknown')
        this.#unconfirmed = earlier;
      throw error;
    }
  }
}
