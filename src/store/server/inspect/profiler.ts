// Attributes the run time of this node's commands to users, scripts and keys, for a few seconds on
// request. While no profile runs, a command costs one check of `isActive`.

import type { CommandLoad, CpuReport } from '../../../base/reports/inspection.js';
import { sha1Hex } from '../../base/sha1.js';
import { keysOf } from '../../commands/key-specifications.js';
import type { Command } from '../../commands/spec.js';
import type { Client } from '../client.js';
import { perServer } from '../per-server.js';
import type { Server } from '../server.js';
import { formatName, NAME_BYTES_MAX } from './byte-text.js';
import { type HeavyHitter, HeavyHitters } from './heavy-hitters.js';
import type { Viewer } from './viewer.js';

export type NodeProfile = Pick<CpuReport, 'users' | 'scripts' | 'keys'>;

interface Profile {
  readonly viewer: Viewer;
  readonly users: HeavyHitters;
  readonly scripts: HeavyHitters;
  readonly keys: HeavyHitters;
}

export const PROFILE_MS_MAX = 30_000;
/** A finished profile is discarded if the requesting node does not collect it in this time. */
const RETENTION_MS = 10_000;
const CONCURRENT_PROFILES_MAX = 4;
/** More than a report lists, so that sums across nodes are accurate. */
const ROWS_PER_NODE = 100;
const KEYS_PER_COMMAND_MAX = 1000;
const SOURCE_BYTES_MAX = 80;

export class Profiler {
  /** Callers check this before they prepare the arguments of `record`. */
  isActive = false;
  readonly #server: Server;
  readonly #byId = new Map<string, Profile>();
  readonly #running = new Set<Profile>();

  static readonly of = perServer((server) => new Profiler(server));

  constructor(server: Server) {
    this.#server = server;
  }

  /** Returns false if too many profiles are running. */
  start(id: string, viewer: Viewer, ms: number): boolean {
    if (this.#byId.size >= CONCURRENT_PROFILES_MAX) return false;
    const profile = {
      viewer,
      users: new HeavyHitters('amount'),
      scripts: new HeavyHitters('amount'),
      keys: new HeavyHitters('count'),
    };
    this.#byId.set(id, profile);
    this.#running.add(profile);
    this.isActive = true;
    const { clock } = this.#server;
    clock.after(ms, () => this.#stop(profile));
    clock.after(ms + RETENTION_MS, () => this.#byId.delete(id));
    return true;
  }

  /** Ends a profile. Returns null if this node does not have it. */
  collect(id: string): NodeProfile | null {
    const profile = this.#byId.get(id);
    if (profile === undefined) return null;
    this.#byId.delete(id);
    this.#stop(profile);
    const { viewer, users, scripts, keys } = profile;
    const cache = viewer.readsAllKeys ? this.#server.group.machine.scripting?.cache : undefined;
    return {
      users: users.top(ROWS_PER_NODE).map(usageOf),
      scripts: scripts.top(ROWS_PER_NODE).map((script) => ({
        ...usageOf(script),
        source: sourcePreview(cache?.find(script.name)?.body ?? ''),
      })),
      keys: keys.top(ROWS_PER_NODE).map((key) => ({ ...usageOf(key), db: key.db })),
    };
  }

  /** The keys of a command share its run time evenly. */
  record(
    client: Client,
    command: Command,
    args: readonly string[],
    db: number,
    micros: number,
  ): void {
    const script = this.#scriptName(command, args);
    const used = keysOf(command.keys, args).slice(0, KEYS_PER_COMMAND_MAX);
    for (const { viewer, users, scripts, keys } of this.#running) {
      users.add(0, client.user.name, 1, micros);
      if (script !== null) scripts.add(0, truncate(script), 1, micros);
      for (const { at, use } of used) {
        if (use === 'not_key' || !viewer.mayRead(db, args[at]!)) continue;
        keys.add(db, truncate(args[at]!), 1, micros / used.length);
      }
    }
  }

  #scriptName({ name }: Command, args: readonly string[]): string | null {
    if (name.startsWith('fcall')) return args[1]!;
    if (name.startsWith('evalsha')) return truncate(args[1]!).toLowerCase();
    return name.startsWith('eval') ? sha1Hex(args[1]!) : null;
  }

  #stop(profile: Profile): void {
    this.#running.delete(profile);
    this.isActive = this.#running.size > 0;
  }
}

/** Copies the start of a long name, because a slice would retain the whole string. */
function truncate(name: string): string {
  if (name.length <= NAME_BYTES_MAX) return name;
  return Buffer.from(name.slice(0, NAME_BYTES_MAX + 1), 'latin1').latin1Slice();
}

function usageOf({ name, count, amount }: HeavyHitter): CommandLoad {
  return { name: formatName(name), calls: count, micros: Math.round(amount) };
}

function sourcePreview(body: string): string {
  return formatName(body.slice(0, NAME_BYTES_MAX).replace(/[ \t\r\n]+/g, ' '), SOURCE_BYTES_MAX);
}
