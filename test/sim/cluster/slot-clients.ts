// The client workload of the `slots` profile, and its final checks: no acknowledged write is lost
// or applied twice, no read is stale, and no shard exposes a key that it does not own.

import type { Rng } from '../../../src/store/base/rng.js';
import { dataCommands } from '../../../src/store/commands/registry.js';
import type { MemberComponents } from '../../../src/store/member/assemble.js';
import { fixtureFor, randomCall, WRITE_COMMANDS } from '../../harness/every-write.js';
import type { Operation } from './client.js';
import { type Command, type OperationPlan, read, write } from './operations.js';
import { type SlotGroup, TAGS } from './slot-groups.js';

/** TTL of expiring keys. */
const TTL_MS = 30_000;
/** Tolerance for expiry times, because a shard's clock stops while it has no leader. */
const TTL_TOLERANCE_MS = 8000;
/** This database may be flushed or evicted from, so only slot-handover.ts checks its keys. */
export const SPARE_DATABASE = 1;

/** Commands without keys, such as FLUSHDB, run only in the spare database. */
export const KEYED_WRITES = WRITE_COMMANDS.filter(({ keys }) => keys.length > 0);
const WITH_UNDECLARED_KEY =
  "redis.call('APPEND', KEYS[1], ARGV[1]) return redis.call('INCR', ARGV[2])";
/** The errors that cluster clients retry. */
const RETRYABLE_ERROR = /^-(?:TRYAGAIN|MOVED|CLUSTERDOWN|LOADING) /;

/** A shard when the run ends. */
interface FinalState {
  readonly machine: MemberComponents['machine'];
  /** Cluster time, in Unix ms. It is read once, because each reading advances a simulated clock. */
  readonly time: number;
}

export function spareKey(tag: string): string {
  return `{${tag}}spare`;
}

export class SlotClients {
  /** Client N talks to shard N modulo the number of shards. */
  readonly history: Operation[] = [];
  readonly #groups: readonly SlotGroup[];
  readonly #rng: Rng;
  readonly #fail: (what: string) => void;
  /** Each run favours one command group, so that its commands meet each other's keys. */
  readonly #favourites: typeof KEYED_WRITES;
  #token = 1_000_000;

  constructor(groups: readonly SlotGroup[], rng: Rng, fail: (what: string) => void) {
    this.#groups = groups;
    this.#rng = rng;
    this.#fail = fail;
    const { group } = KEYED_WRITES[rng.below(KEYED_WRITES.length)]!;
    this.#favourites = KEYED_WRITES.filter((command) => command.group === group);
  }

  next(client: number): OperationPlan {
    const tag = this.#tagFor(client);
    const token = `${this.#token++},`;
    const draw = this.#rng.below(320);
    if (draw >= 260) return write(this.#anyWrite(tag));
    if (draw >= 200) {
      const undeclared = `{${this.#tagFor(client)}}undeclared`;
      return write([['EVAL', WITH_UNDECLARED_KEY, '1', `{${tag}}scripted`, token, undeclared]]);
    }
    if (draw < 70) return write([['APPEND', `{${tag}}list`, token]]);
    if (draw < 125) return read(['GET', `{${tag}}list`]);
    if (draw < 145) return write([this.#setOrDelete(tag, token)]);
    if (draw < 155) return read(['KEYS', '*list']);
    if (draw < 165) {
      const command = draw === 164 ? ['FLUSHDB'] : ['SET', spareKey(tag), token];
      return write([['SELECT', String(SPARE_DATABASE)], command, ['SELECT', '0']]);
    }
    const key = `{${tag}}watched`;
    return {
      commands: [
        ['WATCH', key],
        ['GET', key],
      ],
      kind: 'watch',
      key,
      next: (value) => [['MULTI'], ['SET', key, `${value}${token}`], ['EXEC']],
    };
  }

  /** Like a cluster client, it mostly uses the slots that its shard owns. */
  #tagFor(client: number): string {
    const { owned } = this.#groups[client % this.#groups.length]!;
    const local = TAGS.filter((_, at) => owned[at]);
    const tags = local.length > 0 && this.#rng.below(4) > 0 ? local : TAGS;
    return tags[this.#rng.below(tags.length)]!;
  }

  /** slot-handover.ts checks the results of these commands. */
  #anyWrite(tag: string): readonly Command[] {
    const rng = this.#rng;
    const commands = rng.below(3) === 0 ? KEYED_WRITES : this.#favourites;
    const command = commands[rng.below(commands.length)]!;
    const call = randomCall(command, tag, rng);
    return rng.below(6) === 0 ? [call, ...fixtureFor(command, tag)] : [call];
  }

  /** Creates a unique key, or deletes one that was created earlier. */
  #setOrDelete(tag: string, token: string): Command {
    const earlier = this.history[this.#rng.below(this.history.length)];
    const [name, key, , expiry] = earlier?.plan.commands[0] ?? [''];
    if (name === 'SET' && expiry === undefined) return ['DEL', key!];
    const expires = this.#rng.below(2) === 0;
    return ['SET', `{${tag}}${token}`, token, ...(expires ? ['PX', String(TTL_MS)] : [])];
  }

  /** Runs after all migrations finish. `now` is in microseconds, or null if clocks have jumped. */
  verify(now: number | null): void {
    for (const [i, tag] of TAGS.entries()) {
      const { machine, time } = this.#groups.find(({ owned }) => owned[i])!.mostCurrent!;
      const owner = { machine, time: time.now() };
      for (const key of [`{${tag}}list`, `{${tag}}watched`]) {
        this.#checkAppends(key, textAt(owner, key));
      }
      for (const operation of this.history) {
        const [name, key, , expiry] = operation.plan.commands[0]!;
        if (name === 'EVAL') this.#checkScript(owner, tag, operation);
        if (name === 'KEYS') this.#checkKeysReply(tag, operation);
        if (name !== 'SET' || !key!.startsWith(`{${tag}}`)) continue;
        if (expiry === undefined) this.#checkPersistentKey(owner, operation);
        else if (now !== null) this.#checkTtl(owner, operation, now);
      }
    }
  }

  #checkScript(owner: FinalState, tag: string, { plan, reply }: Operation): void {
    const [, , , key, token] = plan.commands[0]!;
    if (key !== `{${tag}}scripted` || reply === null) return;
    const times = textAt(owner, key).split(token!).length - 1;
    const isWrong = RETRYABLE_ERROR.test(reply) ? times > 0 : reply.startsWith(':') && times !== 1;
    if (isWrong) this.#fail(`${key}: a script wrote ${times} times and got ${reply}`);
  }

  #checkKeysReply(tag: string, { client, reply, invokedAt, returnedAt }: Operation): void {
    if (!reply?.includes(`{${tag}}`)) return;
    if (this.#groups[client % this.#groups.length]!.hasOwned(tag, invokedAt, returnedAt)) return;
    this.#fail(`KEYS shows {${tag}}list of the other group at ${invokedAt / 1000}`);
  }

  /** Each write appends a unique string, so the resulting lengths give the order of writes. */
  #checkAppends(key: string, value: string): void {
    const own = this.history.filter(({ plan }) => plan.commands[0]![1] === key);
    const seen: { readonly at: number; readonly length: number }[] = [];
    for (const operation of own) {
      const { reply, invokedAt, returnedAt } = operation;
      const { token, length } = resultOf(operation, value);
      const times = token === '' ? 0 : value.split(token).length - 1;
      if (times > 1) this.#fail(`${key}: ${token} was written twice`);
      if (length === null) {
        const isRefused = reply !== null && !reply.startsWith('-UNKNOWN');
        if (isRefused && times > 0)
          this.#fail(`${key}: ${token} was refused and written: ${reply}`);
        continue;
      }
      if (token !== '' && times === 0) this.#fail(`${key}: the write of ${token} is lost`);
      const older = seen.find((one) => one.at < invokedAt && one.length > length);
      if (older !== undefined) {
        this.#fail(`${key}: length ${length} at ${invokedAt / 1000} after ${older.length}`);
      }
      if (reply!.startsWith('$') && !value.startsWith(reply!.slice(reply!.indexOf('\n') + 1, -2))) {
        this.#fail(`${key}: a read returned a value that was never written`);
      }
      seen.push({ at: returnedAt, length });
    }
  }

  #checkPersistentKey(owner: FinalState, { plan, reply }: Operation): void {
    const key = plan.commands[0]![1]!;
    const isThere = textAt(owner, key) !== '';
    const deletions = this.history.filter(({ plan: { commands } }) => {
      return commands[0]![0] === 'DEL' && commands[0]![1] === key;
    });
    const isDeleted = deletions.some((one) => one.reply === ':1\r\n');
    const mayBeDeleted = deletions.some(
      (one) => one.reply === null || one.reply.startsWith('-UNKNOWN'),
    );
    if (isThere && isDeleted) this.#fail(`${key} was deleted and came back`);
    if (!isThere && !isDeleted && !mayBeDeleted && reply === '+OK\r\n')
      this.#fail(`${key} is lost`);
  }

  #checkTtl(
    owner: FinalState,
    { plan, reply, invokedAt, returnedAt }: Operation,
    now: number,
  ): void {
    const key = plan.commands[0]![1]!;
    if (reply !== '+OK\r\n') return;
    const left = owner.machine.keyspace.database(0).expireAt(key) - owner.time;
    const [least, most] = [now - returnedAt, now - invokedAt].map((age) => TTL_MS - age / 1000);
    if (textAt(owner, key) === '') {
      if (most! > TTL_TOLERANCE_MS)
        this.#fail(`${key} has expired ${Math.round(most!)} ms too early`);
    } else if (left > Math.max(0, least!) + TTL_TOLERANCE_MS || left < most! - TTL_TOLERANCE_MS) {
      this.#fail(`${key} lives for ${Math.round(left)} ms instead of ${Math.round(most!)}`);
    }
  }
}

/** The text that an operation appended and the resulting length; null if it was not executed. */
function resultOf(
  { plan, reply, identity }: Operation,
  value: string,
): { token: string; length: number | null } {
  const [name, , added] = plan.commands[0]!;
  if (name === 'GET') {
    if (reply === '$-1\r\n') return { token: '', length: 0 };
    return {
      token: '',
      length: reply?.startsWith('$') ? Number(reply.slice(1, reply.indexOf('\r'))) : null,
    };
  }
  if (name === 'APPEND') {
    const length = reply?.startsWith(':') ? Number(reply.slice(1, -2)) : null;
    const isThere = length === null || value.slice(0, length).endsWith(added!);
    return { token: added!, length: isThere ? length : -1 };
  }
  const written = identity.split(' ').at(-1)!;
  const token = written === '' ? '' : `${written.split(',').at(-2)},`;
  return { token, length: reply === '*1\r\n+OK\r\n' ? written.length : null };
}

function textAt({ machine, time }: FinalState, key: string): string {
  const args = ['GET', key];
  const reply = machine.read(dataCommands.find(args)!, args, 0, time);
  return typeof reply === 'string' ? reply : '';
}
