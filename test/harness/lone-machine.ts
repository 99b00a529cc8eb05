// A state machine without a log: each write is an entry of its own.

import { writeFileSync } from 'node:fs';
import { systemDisk } from '../../src/platform/files/disk.js';
import { readLuaBinary } from '../../src/platform/lua-binary.js';
import type { LogRecord, MemoryLimits } from '../../src/store/base/log-entry.js';
import { dataCommands } from '../../src/store/commands/registry.js';
import { LuaInterpreter } from '../../src/store/lua/lua-vm.js';
import { NODE } from '../../src/store/machine/acl/users.js';
import { Machine } from '../../src/store/machine/machine.js';
import { membershipOf } from '../../src/store/raft/membership.js';
import { auxOf, parseAux, withState } from '../../src/store/replica/snapshots/snapshot-aux.js';
import type { Reply } from '../../src/store/resp/reply.js';
import { encodeCommand } from '../../src/store/resp/request.js';
import { allCommands } from '../../src/store/server/commands/registry.js';
import { loadRdb } from '../../src/store/storage/rdb/reader.js';
import { SnapshotWriter } from '../../src/store/storage/rdb/snapshot-writer.js';

const SELF = { node: 'node-1', incarnation: 1 };
const NO_RESULTS = { beforeApply: () => {}, applied: () => {} };

function newMachine(): Machine {
  return new Machine(SELF, LuaInterpreter.of(readLuaBinary()), allCommands);
}

export class LoneMachine {
  machine = newMachine();
  time = 1_000_000;
  outOfMemory = false;
  memoryLimits: MemoryLimits | undefined;
  #seq = 0;

  write(...args: string[]): Reply {
    return this.#process('apply', args);
  }

  /** Several writes in one entry; returns their replies. */
  pipeline(commands: readonly (readonly string[])[]): Reply[] {
    return this.#applyEntry('apply', Buffer.concat(commands.map(encodeCommand)), commands.length);
  }

  transaction(commands: readonly (readonly string[])[], user = 0): Reply {
    const payload = Buffer.concat([['MULTI'], ...commands, ['EXEC']].map(encodeCommand));
    return this.#applyEntry('apply', payload, 1, user)[0] ?? null;
  }

  /** Applies a write that the node issues internally. */
  writeOwn(db: number, ...args: string[]): Reply {
    return this.#process('apply', args, db, NODE);
  }

  /** Raises the cluster's feature level. */
  raise(level: number): void {
    const payload = Buffer.from(JSON.stringify({ roster: { level } }));
    this.machine.apply(this.#record({ kind: 'config', payload, runs: [] }), NO_RESULTS);
  }

  /** Skips the entry of a write, as -skip-entry does. */
  skip(...args: string[]): Reply {
    return this.#process('skip', args);
  }

  get snapshotMeta() {
    const { appliedIndex: index, appliedTerm: term } = this.machine;
    return { index, term, membership: membershipOf(['a'], []) };
  }

  /** Starts a snapshot with `steps` items. The returned function completes it. */
  beginSnapshot(
    omitted: string | readonly string[] = [],
    steps = 80,
  ): () => { file: Buffer; digest: string } {
    const aux = new Map(auxOf(this.snapshotMeta, this.machine.dumpState()));
    for (const field of [omitted].flat()) aux.delete(field);
    const writer = new SnapshotWriter(this.machine.keyspace, aux);
    writer.step(steps);
    return () => {
      while (!writer.step(1000));
      return { file: Buffer.concat(writer.drain()), digest: withState(writer, aux) };
    };
  }

  /** The digest that members compare. */
  get stateDigest(): string {
    return this.beginSnapshot()().digest;
  }

  /** Writes a snapshot to `path` and replaces the machine with one loaded from it. */
  async reload(path: string): Promise<void> {
    writeFileSync(path, this.beginSnapshot()().file);
    this.machine = newMachine();
    const { aux } = await loadRdb(systemDisk, path, this.machine.keyspace);
    this.machine.loadState(parseAux(aux, this.machine).state);
  }

  read(...args: string[]): Reply {
    return this.machine.read(dataCommands.find(args)!, args, 0, this.time);
  }

  get digest(): Reply {
    return this.read('debug', 'digest');
  }

  #record(what: Pick<LogRecord, 'kind' | 'runs' | 'payload'>): LogRecord {
    const { appliedIndex } = this.machine;
    const { time, outOfMemory, memoryLimits } = this;
    const head = { index: appliedIndex + 1, term: 1, seed: 77 + appliedIndex };
    return { ...head, time, outOfMemory, memoryLimits, ...what };
  }

  #process(how: 'apply' | 'skip', args: readonly string[], db = 0, user = 0): Reply {
    const select = (to: number): Buffer => encodeCommand(['SELECT', String(to)]);
    const command = encodeCommand(args);
    const payload = db === 0 ? command : Buffer.concat([select(db), command, select(0)]);
    return this.#applyEntry(how, payload, 1, user)[0] ?? null;
  }

  #applyEntry(how: 'apply' | 'skip', payload: Buffer, count: number, user = 0): Reply[] {
    const replies: Reply[] = [];
    const runs = [{ ...SELF, firstSeq: this.#seq + 1, count, watchIndex: 0, user }];
    this.#seq += count;
    this.machine[how](this.#record({ kind: 'batch', runs, payload }), {
      beforeApply: () => {},
      applied: (_seq, reply) => replies.push(reply),
    });
    return replies;
  }
}
