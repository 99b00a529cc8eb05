// No arguments make `apply` throw, hit an internal error, or leave a state whose snapshot does not
// load. The commands come from the command table, so a new command is covered automatically.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { keySlot } from '../../../../src/base/protocol/key-slot.js';
import { markerScript } from '../../../../src/base/protocol/marker-scripts.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { EVICT } from '../../../../src/store/commands/eviction.js';
import { FEED_DEFAULTS } from '../../../../src/store/commands/feeds/definition.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import { AUDIT_DATABASE, auditCommand } from '../../../../src/store/machine/audit-log.js';
import { SLOT_CHANGES } from '../../../../src/store/machine/sharding/slot-arguments.js';
import { SLOTS_COMMAND } from '../../../../src/store/machine/sharding/slots.js';
import { ErrorReply, type Reply } from '../../../../src/store/resp/reply.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { migrationParts } from '../../../../src/store/storage/rdb/migrated-value.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { IS_SAMPLING, SCALE, sampleOf } from '../../../harness/scale.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { corruptArguments, damagedText, KEYS, pick, plausibleCall } from './malformed-arguments.js';

type Call = readonly string[];

const SEED = Number(process.env.HELIOS_FUZZ_SEED ?? 1);
const IN_SCRIPT = ['EVAL', 'return redis.pcall(unpack(ARGV))', '0'];
const LIBRARY = "#!lua name=a\nredis.register_function('f', function() return 1 end)";
/** These structure an entry. They reach `apply` as commands only from a script. */
const FRAMING = new Set(['select', 'multi', 'exec', 'watch']);

const SETUP_CALLS =
  parseCalls(`import cancel; flushall; set string 1; rpush list 1 2 3; hset hash 1 1 a b
  sadd set 1 a; zadd sorted-set 1 1 2 a; xadd stream 1 a b; xadd stream 2 a b
  xgroup create stream 1 0; xreadgroup group 1 1 count 1 streams stream >; pfadd hyperloglog 1
  geoadd geo 1 1 1 2 2 a`);

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

/** Words that are keys of `values` stand for those values. */
function parseCalls(text: string, values: Readonly<Record<string, string>> = {}): readonly Call[] {
  return text.split(/[;\n]/).map((line) =>
    line
      .trim()
      .split(' ')
      .map((word) => values[word] ?? word),
  );
}

class FuzzedMachine extends LoneMachine {
  /** The first failure of each command. */
  readonly failures = new Map<string, string>();
  /** Attempts run as a user whose permissions have to be checked, and not as the node. */
  isRestricted = false;

  constructor(level: number) {
    super();
    this.raise(level);
    // As with a Redis replica attached, which runs more code for each write.
    this.machine.setEffectsListener({
      deletionFor: () => 'DEL',
      changed: () => {},
      lost: () => {},
    });
    this.write('function', 'load', LIBRARY);
    this.write('acl', 'setuser', 'u', 'on', '~a', '&b', '+get', '(db=1 +set)');
    this.write('config', 'set', 'list-max-listpack-size', '2');
    this.fill();
  }

  fill(): void {
    for (const { id } of this.machine.exports.parts) this.writeOwn(0, 'export', 'end', id);
    for (const call of SETUP_CALLS) this.writeOwn(0, ...call);
  }

  attempt(name: string, args: Call, db = 0): Reply {
    const recordFailure = (error: unknown): void => {
      if (!this.failures.has(name)) this.failures.set(name, `${JSON.stringify(args)}: ${error}`);
    };
    this.machine.on('bug', (_command, error) => recordFailure(error));
    try {
      return this.isRestricted ? this.write(...args) : this.writeOwn(db, ...args);
    } catch (error) {
      recordFailure(error);
      return null;
    }
  }

  async expectUnharmed(): Promise<void> {
    expect([...this.failures.values()]).toEqual([]);
    const before = [JSON.stringify(this.machine.dumpState()), this.digest];
    await this.reload(join(directory, 'snapshot.rdb'));
    expect([JSON.stringify(this.machine.dumpState()), this.digest]).toEqual(before);
  }
}

/** Damages a DUMP payload and disables its checksum, so that the parser sees the damage. */
function corruptPayload(rng: Rng, payload: string): string {
  const body = damagedText(rng, payload.slice(0, -10)) + payload.slice(-10, -8);
  return body + '\0'.repeat(8);
}

/** A valid sequence of steps through the lifecycle of a shard. */
function shardLifecycle({ machine, time }: FuzzedMachine, rng: Rng): readonly Call[] {
  const members = [{ id: 'n', host: '127.0.0.1', port: 1, tlsPort: 0, peerPort: 2 }];
  const shard = { id: 'B', members };
  const value = machine.keyspace.database(0).peek(pick(rng, KEYS), time)!;
  const { common } = machine.slots;
  const steps = `found A s; common overtake 5; group SHARD; reachable B no; rebalance pin 5 B
    rebalance progress 1 placed 5; rebalance drain B; rebalance full B 1 1; rebalance adopt POLICY
    rebalance migrate 9 0 B 5; rebalance stop; forget B; leave; rejoin FACTS F; lost A 4
    condition slow n; leave; join FACTS
    adopt 2 COMMON; common users 3 d 0 LENGTH COMMON; common functions 3 d 0 LENGTH COMMON
    common same-functions 4 DIGEST; common users 5 d 0 9 [; secret recipient n HEX
    secret add 1 HEX HEX x; secret retire-founding; secret retire-before HEX; secret recipient n
    begin 1 B 7; drop 1 B; begin 2 B 8; abandon 2 B; begin 3 B SLOT; feeds 3 B FEEDS
    piece 3 B 0 0 k 0 VALUE; marker 3 B MARKER
    complete 3 B 1; take 3 B 2 SLOT; move B SLOT; cancel 1; move B SLOT; renew 2; freeze 3; give 3
    told 3; delete 0 k; deleted SLOT 3,3; learn [[1,2,"B",50]]; claim A 99 9; publish c m`;
  return parseCalls(steps, {
    SHARD: JSON.stringify(shard),
    FEEDS: JSON.stringify([{ db: 0, stream: '{k}feed', prefix: '{k}', ...FEED_DEFAULTS }]),
    FACTS: JSON.stringify({ self: 'A', secret: 's', groups: [shard], owned: [[0, 16383, 'B', 1]] }),
    COMMON: common.dump(),
    LENGTH: String(common.dump().length),
    DIGEST: common.functionsDigest,
    POLICY: JSON.stringify({ ...machine.slots.rebalance.policy, version: 9 }),
    MARKER: markerScript(0, '{cluster}:lists:states', 'records'),
    HEX: 'a'.repeat(64),
    SLOT: String(keySlot('k')),
    VALUE: [...migrationParts(value, 0)].join(''),
  }).map((step) => [SLOTS_COMMAND, ...step]);
}

describe.each(sampleOf([3, FEATURE_LEVEL]))(
  'at feature level %i, apply survives malformed arguments',
  (level) => {
    it.each(sampleOf(['unsharded', 'sharded with ACL rules']))(
      'to every command in the table, %s',
      async (mode) => {
        const rng = new Rng(SEED * 100 + level * 10 + mode.length);
        const subject = new FuzzedMachine(level);
        if (mode !== 'unsharded') {
          subject.writeOwn(0, SLOTS_COMMAND, 'found', 'A', 's');
          subject.write(
            'acl',
            'setuser',
            'default',
            'resetkeys',
            '~?*',
            'resetchannels',
            '&?*',
            'db=0,1',
          );
          subject.isRestricted = true;
        }
        for (const command of allCommands.rows) {
          const { name } = command;
          for (let round = 0; round < 20 * SCALE; round++) {
            if (round % 10 === 0 && command.flags.includes('write')) subject.fill();
            const args = corruptArguments(rng, plausibleCall(rng, command), name.split('|').length);
            const isInScript = FRAMING.has(name) || rng.below(8) === 0;
            subject.attempt(name, isInScript ? [...IN_SCRIPT, ...args] : args);
          }
          if (!command.flags.includes('write')) continue;
          if (SCALE > 1) await subject.expectUnharmed();
          subject.fill();
        }
        await subject.expectUnharmed();
      },
    );

    it('to commands that carry payloads, rules or other commands', async () => {
      const rng = new Rng(SEED * 100 + level);
      const subject = new FuzzedMachine(level);
      const values = KEYS.map((key) => subject.read('dump', key) as string);
      const libraries = subject.read('function', 'dump') as string;
      for (let round = 0; round < 150 * SCALE; round++) {
        const inner = corruptArguments(rng, plausibleCall(rng, pick(rng, allCommands.rows)), 1);
        const calls = [
          ['restore', `restored${round}`, '0', corruptPayload(rng, pick(rng, values))],
          ['function', 'restore', corruptPayload(rng, libraries), 'replace'],
          ['function', 'load', 'replace', LIBRARY],
          ['acl', 'setuser', 'u', 'reset', '%R~pattern:of:keys', '(db=1,2 +config|get)'],
          ['acl', 'deluser', 'login 2 id 2000000'],
          ['config', 'set', 'hash-max-listpack-entries', '5'],
          ['import', 'begin', 'i', 's', '1'],
          ['import', 'apply', 'i', '0', '1', '1', '1', String(inner.length), ...inner],
          ['import', 'follow', 'i', 'r', '9'],
          ['import', 'cancel'],
          [EVICT, 'string', 'missing'],
        ];
        for (const call of calls) subject.attempt(call[0]!, corruptArguments(rng, call, 1));
        subject.attempt(
          'audit',
          corruptArguments(rng, auditCommand(['a', 'b']), 1),
          AUDIT_DATABASE,
        );
      }
      await subject.expectUnharmed();
    });

    it.skipIf(IS_SAMPLING)(
      'to each step of the internal SLOTS command, in the state that expects the step',
      async () => {
        const rng = new Rng(SEED * 100 + level);
        const subject = new FuzzedMachine(level);
        const steps = shardLifecycle(subject, rng);
        expect(new Set(steps.map(([, change]) => change))).toEqual(new Set(SLOT_CHANGES));
        subject.write('flushall');
        for (const step of steps) {
          const { machine } = subject;
          const slots = machine.slots.dump();
          const common = machine.slots.common.dump();
          const rebalance = machine.slots.rebalance.dump();
          const rounds = step.some((arg) => arg.length > 64) ? 100 : 15;
          for (let round = 0; round < rounds * SCALE; round++) {
            subject.attempt(step[1]!, corruptArguments(rng, step, round === 0 ? 1 : 2));
            subject.attempt('a later write', ['set', 'k', 'v', 'xx']);
            machine.loadState(JSON.parse(JSON.stringify(machine.dumpState())));
            machine.slots.common.adopt(Number.POSITIVE_INFINITY, common);
            machine.slots.load(slots);
            machine.slots.rebalance.load(rebalance);
          }
          const reply = subject.attempt(step[1]!, step);
          if (level === FEATURE_LEVEL) expect(reply, step.join(' ')).not.toBeInstanceOf(ErrorReply);
        }
        await subject.expectUnharmed();
      },
    );
  },
);
