// The operations of clients. Each write contains a number that no other write has, so that it can
// be found in the log. Its reply is compared with that of a sequential replay.

import type { Rng } from '../../../src/store/base/rng.js';
import { USER_PASSWORD } from './node-config.js';
import type { Feature, WorkloadOptions } from './options.js';

export type Command = readonly string[];

/** One operation to send. */
export interface OperationPlan {
  /** Sent at once; for `watch` only the first part of the operation. */
  readonly commands: readonly Command[];
  readonly kind: 'write' | 'read' | 'watch';
  /** For `watch`: the key read under WATCH, and the transaction to send for its value. */
  readonly key: string;
  readonly next: (value: string) => readonly Command[];
}

const NO_FOLLOW_UP = (): readonly Command[] => [];

/** Larger than any other number in the workload. */
const FIRST_TOKEN = 1_000_000;

/** Writes only if it has an argument. Nodes predict that it reads, and are sometimes wrong. */
export const MOSTLY_READING =
  "return ARGV[1] and type(redis.pcall('INCRBY', KEYS[1], ARGV[1])) or redis.call('GET', KEYS[1])";

/** Values of the key rules. Some hide each other. */
const KEY_PREFIX_LISTS = ['', '', 'r:', 'r: l: c:1', 'r:1 h: s:'];
const EVICTION_POLICIES = ['noeviction', 'allkeys-lru', 'allkeys-lfu', 'volatile-ttl'];

export const USERS: readonly string[] = ['ann', 'bob'];
/** The ACL rules that users can be given. */
const RULES: readonly (readonly string[])[] = [
  ['~own:*'],
  ['~*', '-@admin'],
  ['~*', '-@admin'],
  ['~own:0'],
  ['~own:*', '-incrby'],
  ['~own:*', '-get'],
  ['%R~own:*'],
];

export class Operations {
  readonly #options: WorkloadOptions;
  readonly #rng: Rng;
  #token = FIRST_TOKEN;

  constructor(options: WorkloadOptions, rng: Rng) {
    this.#options = options;
    this.#rng = rng;
  }

  next(): OperationPlan {
    const { feature } = this.#options;
    if (feature !== null && this.#rng.below(3) === 0) return write([this.#forFeature(feature)]);
    if (this.#options.scripts && this.#rng.below(3) === 0) return this.#mostlyReadingScript();
    const draw = this.#rng.below(100);
    if (draw < 30) return this.#read();
    if (draw < 38) return this.#watch();
    if (draw < 48) return write([['MULTI'], this.#write(), this.#write(), ['EXEC']]);
    if (draw < 52) {
      const set = this.#key('s');
      // SPOP takes no value, so the number is in a second command.
      return write([['MULTI'], ['SPOP', set], ['SADD', set, this.#unique()], ['EXEC']]);
    }
    if (draw < 56 && this.#options.scripts) return write([this.#script()]);
    if (draw === 56) return write([this.#setting()]);
    return write([this.#write()]);
  }

  /**
   * Operations for the final checks. If the `last` write was refused because of maxmemory, the next
   * one removes the limit. `padding`: additional bytes in the value.
   */
  probe(
    name: string,
    last?: { reply: string | null },
    padding = 0,
  ): { write: OperationPlan; read: OperationPlan } {
    const key = `probe:${name}`;
    const unlimited = ['CONFIG', 'SET', 'maxmemory', '0', 'lfu-decay-time', this.#unique()];
    const set = ['SET', key, this.#unique() + 'x'.repeat(padding)];
    return {
      write: write([last?.reply?.startsWith('-OOM ') ? unlimited : set]),
      read: read(['GET', key]),
    };
  }

  #forFeature(feature: Feature): Command {
    const writes: Record<Feature, () => Command> = {
      blocking: () => ['RPUSH', this.#key('q'), this.#unique()],
      messages: () => ['PUBLISH', this.#key('news'), this.#unique()],
      caches: () => this.#cached(),
      groups: () => {
        // Some calls repeat an idempotent ID, so replies show whether it has survived the faults.
        const unique = this.#unique();
        return ['XADD', 'jobs', 'IDMP', 'p', String(Number(unique) % 150), '*', 'n', unique];
      },
      users: () => this.#user(),
    };
    return writes[feature]();
  }

  #cached(): Command {
    const key = this.#key('cached');
    const draw = this.#rng.below(4);
    if (draw === 0) return ['DEL', key, this.#unique()];
    const expiry = draw === 1 ? ['PX', String(1 + this.#rng.below(500))] : [];
    return ['SET', key, this.#unique(), ...expiry];
  }

  /** An ACL change, made unique by a nonexistent key or user name. */
  #user(): Command {
    const name = USERS[this.#rng.below(USERS.length)]!;
    if (this.#rng.below(4) === 0) return ['ACL', 'DELUSER', name, this.#unique()];
    const rules = RULES[this.#rng.below(RULES.length)]!;
    const all = ['on', `>${USER_PASSWORD}`, 'resetkeys', '+@all', `~${this.#unique()}`];
    return ['ACL', 'SETUSER', name, ...all, ...rules];
  }

  /** CONFIG SET of settings that all members share. */
  #setting(): Command {
    const decay = ['CONFIG', 'SET', 'lfu-decay-time', this.#unique()];
    if (!this.#options.limitsMemory) return decay;
    const policy = EVICTION_POLICIES[this.#rng.below(EVICTION_POLICIES.length)]!;
    const limit = String(5000 * this.#rng.below(20));
    const prefixes = (): string => KEY_PREFIX_LISTS[this.#rng.below(KEY_PREFIX_LISTS.length)]!;
    const rules = ['cache-prefixes', prefixes(), 'kept-prefixes', prefixes()];
    return [...decay, 'maxmemory', limit, 'maxmemory-policy', policy, ...rules];
  }

  #read(): OperationPlan {
    const k = (kind: string): string => this.#key(kind);
    const reads: readonly (() => Command)[] = [
      () => ['GET', k('r')],
      () => ['GET', k('c')],
      () => ['LRANGE', k('l'), '0', '-1'],
      () => ['SCARD', k('s')],
      () => ['HGETALL', k('h')],
      () => ['ZRANGE', k('z'), '0', '-1', 'WITHSCORES'],
      () => ['MGET', k('r'), k('r'), k('c')],
      () => ['EXISTS', k('v'), k('r')],
      () => ['GET', k('v')],
      () => ['STRLEN', k('b')],
      () => ['HGETALL', k('e')],
      () => ['PFCOUNT', k('p')],
      () => ['GEOPOS', k('g'), k('m')],
    ];
    return read(reads[this.#rng.below(reads.length)]!());
  }

  #write(): Command {
    const k = (kind: string): string => this.#key(kind);
    const unique = (): string => this.#unique();
    const writes: readonly (() => Command)[] = [
      () => ['SET', k('r'), unique()],
      () => ['SET', k('r'), unique(), 'NX'],
      () => ['INCRBY', k('c'), unique()],
      () => ['RPUSH', k('l'), unique()],
      () => ['LPUSH', k('l'), unique()],
      () => ['LREM', k('l'), '1', unique()],
      () => ['SADD', k('s'), unique()],
      () => ['HSET', k('h'), k('f'), unique()],
      () => ['HINCRBY', k('h'), 'n', unique()],
      () => ['ZADD', k('z'), unique(), k('m')],
      () => ['APPEND', k('a'), unique()],
      () => ['DEL', k('r'), k('v'), k('l'), unique()],
      () => ['SET', k('v'), unique(), 'PX', String(1 + this.#rng.below(1500))],
      () => ['PEXPIRE', k('r'), String(Number(unique()) - FIRST_TOKEN + 100)],
      () => ['GETSET', k('r'), unique()],
      () => ['SETRANGE', k('b'), String(this.#rng.below(20)), unique()],
      () => this.#expiringField(),
      () => ['PFADD', k('p'), unique()],
      () => ['GEOADD', k('g'), String(this.#rng.below(360) - 180), `10.${unique()}`, k('m')],
      () => this.#large(),
    ];
    return writes[this.#rng.below(writes.length)]!();
  }

  #expiringField(): Command {
    const time = String(1 + this.#rng.below(1500));
    return ['HSETEX', this.#key('e'), 'PX', time, 'FIELDS', '1', this.#key('f'), this.#unique()];
  }

  #large(): Command {
    const { largeValue, largeLists } = this.#options;
    // Include zeros, which look like the remains of a torn write.
    const padding = ''.padEnd(this.#rng.below(largeValue + 1), 'xx\0');
    const [command, kind] = largeLists ? ['RPUSH', 'l'] : ['SET', 'b'];
    return [command, this.#key(kind), this.#unique() + padding];
  }

  #mostlyReadingScript(): OperationPlan {
    const call = ['EVAL', MOSTLY_READING, '1', this.#key('c')];
    return this.#rng.below(8) === 0 ? write([[...call, this.#unique()]]) : read(call);
  }

  /** An EVAL, a FUNCTION LOAD, or an FCALL of a function that may not be loaded yet. */
  #script(): Command {
    const draw = this.#rng.below(4);
    const body = "redis.call('INCRBY', KEYS[1], ARGV[1]); return {v, math.random(1000000)}";
    if (draw === 0) {
      const add = `redis.register_function('add', function(KEYS, ARGV) local v = ${body} end)`;
      return ['FUNCTION', 'LOAD', 'REPLACE', `#!lua name=sim\n-- ${this.#unique()}\n${add}`];
    }
    const call = draw === 1 ? ['FCALL', 'add'] : ['EVAL', `local v = ${body}`];
    return [...call, '1', this.#key('c'), this.#unique()];
  }

  /** Appends to the value read, unless another client changed it meanwhile. */
  #watch(): OperationPlan {
    const key = this.#key('w');
    const token = this.#unique();
    return {
      commands: [
        ['WATCH', key],
        ['GET', key],
      ],
      kind: 'watch',
      key,
      next: (value) => [['MULTI'], ['SET', key, `${value.slice(0, 100)},${token}`], ['EXEC']],
    };
  }

  #key(kind: string): string {
    return `${kind}:${this.#rng.below(this.#options.keys)}`;
  }

  #unique(): string {
    return String(this.#token++);
  }
}

export function read(command: Command): OperationPlan {
  return { commands: [command], kind: 'read', key: '', next: NO_FOLLOW_UP };
}

export function write(commands: readonly Command[]): OperationPlan {
  return { commands, kind: 'write', key: '', next: NO_FOLLOW_UP };
}
