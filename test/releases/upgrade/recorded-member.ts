// A state machine whose every reply, counted work and data size must equal those of a release.

import { COMPACT_SIZES_LEVEL, featureLevelOf } from '../../../src/base/feature-levels.js';
import type { MemoryLimits } from '../../../src/store/base/log-entry.js';
import { encodeReply } from '../../../src/store/resp/encoder.js';
import type { Reply } from '../../../src/store/resp/reply.js';
import { LoneMachine } from '../../harness/lone-machine.js';
import type { Release } from '../../harness/releases.js';
import { Recording } from './recording.js';
import { releasedMember, releasedModule, releasedSnapshot } from './released-member.js';

/** The VM subtracts charges in batches. Hashing a long text completes the current batch. */
export const FLUSH_WORK = `redis.sha1hex('${'x'.repeat(2048)}')`;
export const CALL_AND_FLUSH_WORK = `local reply = redis.pcall(unpack(ARGV)); ${FLUSH_WORK}; return reply`;

export interface Outcome {
  /** As RESP3. */
  readonly reply: string;
  readonly work: number;
}

/** Runs this build, or the release while it is being recorded. Create it inside a test. */
export class RecordedMember {
  readonly recording: Recording;
  readonly level: number;
  readonly #release: Release;
  readonly #member: LoneMachine;
  readonly #encode: typeof encodeReply;

  constructor(release: Release, scenario: string, level = featureLevelOf(release)!) {
    this.recording = new Recording(release, scenario);
    this.level = level;
    this.#release = release;
    const { isWriting } = this.recording;
    this.#member = isWriting ? releasedMember(release) : new LoneMachine();
    this.#encode = isWriting ? releasedModule(release, 'resp/encoder.js').encodeReply : encodeReply;
    this.#member.raise(level);
  }

  readonly run = (...args: string[]): Outcome =>
    this.#check(args.slice(0, 30).join(' '), () => this.#member.write(...args));

  readonly runInScript = (...args: string[]): Outcome =>
    this.run('EVAL', CALL_AND_FLUSH_WORK, '0', ...args);

  /** `user` is the number of an ACL user. */
  transaction(lines: readonly string[], user: number): Outcome {
    const commands = lines.map((line) => line.split(' '));
    return this.#check(lines.join('; '), () => this.#member.transaction(commands, user));
  }

  #check(action: string, apply: () => Reply): Outcome {
    const { machine } = this.#member;
    const workBefore = machine.work;
    const reply = apply();
    const work = machine.work - workBefore;
    const resp2 = this.#encode(reply, 2);
    const resp3 = this.#encode(reply, 3);
    // In 0.3.0 the leader decides what to refuse, so no result depends on its size estimates.
    const bytes = this.#release === '0.3.0' ? 0 : machine.keyspace.bytes;
    this.recording.step(
      action.replace(FLUSH_WORK, ''),
      `work ${work}, bytes ${bytes}, replies ${resp2}${resp3}`,
    );
    return { reply: resp3, work };
  }

  advanceTime(ms: number): void {
    this.#member.time += ms;
  }

  limitMemory(limits: MemoryLimits): void {
    this.#member.memoryLimits = limits;
  }

  /** Checks the file and digest of a snapshot. This build writes it while `change` runs. */
  snapshot(change = (): void => {}): void {
    // Versions before 0.6.0 do not record the history of terms.
    const omittedField = this.level < COMPACT_SIZES_LEVEL ? 'helios-terms' : '';
    const released = this.recording.isWriting && releasedSnapshot(this.#release, this.#member);
    const finish = released ? () => released : this.#member.beginSnapshot(omittedField);
    change();
    const { file, digest } = finish();
    this.recording.step('the digest of a snapshot', digest);
    this.recording.step('the file of a snapshot', file.latin1Slice());
  }

  /** This build continues from a snapshot at `path`, as after a restart. The release never did. */
  async restart(path: string): Promise<void> {
    if (!this.recording.isWriting) await this.#member.reload(path);
  }
}
