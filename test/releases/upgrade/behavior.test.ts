// After an upgrade, clients must get the replies of the last release. Unlike the other comparisons
// here, these run this version at its own feature level. intended-differences.ts lists the
// exceptions.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Rng } from '../../../src/store/base/rng.js';
import { dataRows } from '../../../src/store/commands/registry.js';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import { syntaxTree } from '../../../src/store/commands/syntax-tree.js';
import { encodeReply } from '../../../src/store/resp/encoder.js';
import type { Reply } from '../../../src/store/resp/reply.js';
import type { Command } from '../../compat/comparison.js';
import {
  CREATE_LIMITED_USER,
  commandNames,
  commandSequences,
  LIBRARY,
} from '../../compat/mixture.js';
import { Oracle } from '../../compat/oracle.js';
import { render } from '../../compat/resp-tree.js';
import { Cluster } from '../../harness/cluster.js';
import { randomCollectionCommand } from '../../harness/collection-commands.js';
import { fixtureFor, randomWords } from '../../harness/every-write.js';
import { LoneMachine } from '../../harness/lone-machine.js';
import { readPage } from '../../harness/manual.js';
import {
  hasRelease,
  PREVIOUS_RELEASE,
  type Release,
  versionOptions,
} from '../../harness/releases.js';
import { raftInfo } from '../../harness/resp-client.js';
import { tries } from '../../harness/scale.js';
import { eventually } from '../../harness/waiting.js';
import { INTENDED_DIFFERENCES } from './intended-differences.js';
import { releasedMember, releasedModule } from './released-member.js';

/** Two clusters have different clocks and seeds. The state machines cover these commands. */
const CLOCK_OR_SEED =
  /^(?:h?p?ttl|h?p?expiretime|time|spop|.?rand(?:member|field|omkey)|idletime|xinfo|xpending|cl\.throttle|\*)$/i;

function releasedLevel(): number {
  return releasedModule(PREVIOUS_RELEASE, 'commands/spec.js').FEATURE_LEVEL;
}

/** For each data command of the release, the calls that create its keys, and one random call. */
function everyCommand(rng: Rng): { fixture: string[][]; call: string[] }[] {
  const { dataCommands } = releasedModule(PREVIOUS_RELEASE, 'commands/registry.js');
  const { syntaxOf } = releasedModule(PREVIOUS_RELEASE, 'commands/syntaxes.js');
  return dataRows
    .filter(({ name }) => dataCommands.get(name) !== undefined)
    .filter(({ name }) => !/^(?:import|groups|debug|config|acl|audit)\b/.test(name))
    .map((row) => {
      // The release's syntax lacks the options that were added since.
      const words = randomWords(row, syntaxTree(syntaxOf(row)), 't', rng);
      return { fixture: fixtureFor(row, 't'), call: [...row.name.split('|'), ...words] };
    });
}

function inScript(call: Command): string[] {
  return ['EVAL', 'return redis.pcall(unpack(ARGV))', '0', ...call];
}

function describeCommands(commands: readonly Command[]): string {
  return commands.map((args) => args.join(' ').slice(0, 200)).join('\n');
}

describe.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  `the state machine, beside that of ${PREVIOUS_RELEASE}`,
  () => {
    /** Returns a function that acts on both versions, and gives their replies as RESP2 and RESP3. */
    function bothVersions(): (act: (member: LoneMachine) => Reply) => [string, string] {
      const released = releasedMember(PREVIOUS_RELEASE);
      const current = new LoneMachine();
      const encodeReleased = releasedModule(PREVIOUS_RELEASE, 'resp/encoder.js').encodeReply;
      released.raise(releasedLevel());
      current.raise(FEATURE_LEVEL);
      const replyOf = (member: LoneMachine, encode: typeof encodeReply, reply: Reply): string => {
        member.time++;
        return `${encode(reply, 2)}${encode(reply, 3)}`;
      };
      for (const member of [released, current]) {
        member.memoryLimits = { refuseAbove: 2 ** 27, hard: 2 ** 27 };
      }
      return (act) => [
        replyOf(released, encodeReleased, act(released)),
        replyOf(current, encodeReply, act(current)),
      ];
    }

    it('gives the same replies to every data command: alone, in a transaction and in a script', () => {
      const both = bothVersions();
      const rng = new Rng(7);
      for (let round = 0; round < tries(4); round++) {
        for (const { fixture, call } of everyCommand(rng)) {
          for (const last of [call, inScript(call)]) {
            const commands = [['FLUSHALL'], ...fixture, last, ['DEBUG', 'DIGEST']];
            const [alone, aloneNow] = both((member) => member.pipeline(commands));
            expect(aloneNow, last.join(' ')).toBe(alone);
            const [queued, queuedNow] = both((member) => member.transaction(commands));
            expect(queuedNow, `MULTI ${last.join(' ')}`).toBe(queued);
          }
        }
      }
    });

    it.each([0, 200, 1000])(
      'gives the same replies on collections of up to %i elements',
      (scale) => {
        const both = bothVersions();
        const rng = new Rng(scale + 1);
        for (let round = 0; round < tries(scale === 0 ? 200 : 40); round++) {
          const commands = Array.from({ length: 1 + rng.below(100) }, () =>
            randomCollectionCommand(rng, scale),
          );
          const [released, current] = both((member) =>
            round % 2 === 0 ? member.transaction(commands) : member.pipeline(commands),
          );
          expect(current, describeCommands(commands)).toBe(released);
        }
      },
    );

    it.each(INTENDED_DIFFERENCES)('differs as intended: $title', ({ run, released, current }) => {
      const [before, after] = bothVersions()(run);
      expect(before).toMatch(released);
      expect(after).toMatch(current);
    });
  },
);

it('the changelog announces every intended difference', () => {
  const [, section = ''] = readPage('CHANGELOG.md').replace(/\s+/g, ' ').split(' ## ');
  const notes = INTENDED_DIFFERENCES.map(({ note }) => note);
  expect(notes.filter((note) => !section.includes(note))).toEqual([]);
});

describe.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  `a follower, beside a follower of ${PREVIOUS_RELEASE}`,
  () => {
    const clusters: Cluster[] = [];
    const clients: Oracle[] = [];

    async function connectToFollower(version: Release | 'current'): Promise<void> {
      const cluster = await Cluster.start(3, [], versionOptions(version));
      clusters.push(cluster);
      const { port } = cluster.others(await cluster.leader())[0]!;
      if (version === 'current') {
        const level = async () => Number((await raftInfo(port)).raft_feature_level);
        await eventually('the new feature level', async () => (await level()) === FEATURE_LEVEL);
      }
      clients.push(new Oracle(port));
    }

    /** Sends the commands as one pipeline, and compares each reply and the resulting data. */
    async function compare(pipeline: readonly Command[]): Promise<void> {
      const commands = [...pipeline, ['DEBUG', 'DIGEST']];
      const [released, current] = await Promise.all(clients.map((client) => client.send(commands)));
      for (const at of commands.keys()) {
        const [before, after] = [released!, current!].map((all) => render(all[at]!, 'exact'));
        if (after === before) continue;
        expect(after, describeCommands(commands.slice(0, at + 1))).toBe(before);
      }
    }

    beforeAll(async () => {
      await connectToFollower(PREVIOUS_RELEASE);
      await connectToFollower('current');
      await compare([CREATE_LIMITED_USER, ['FUNCTION', 'LOAD', LIBRARY]]);
    });

    afterAll(async () => {
      for (const client of clients) await client.stop();
      for (const cluster of clusters) await cluster.stop();
    });

    it.each([2, 3] as const)(
      'gives the same replies to random commands in RESP%i',
      async (protocol) => {
        const known = new Set(await commandNames());
        const sequences = commandSequences({ newer: false, known }).filter(
          (commands) => !commands.flat().some((word) => CLOCK_OR_SEED.test(word)),
        );
        for (const client of clients) await client.speak(protocol);
        for (let seed = 0; seed < tries(120); seed++) {
          const parts = await fc.sample(sequences, { numRuns: 60, seed: 2 * seed + protocol });
          await compare([['FLUSHALL'], ...parts.flat()]);
        }
      },
    );

    it('gives the same replies to every data command, also in watched transactions', async () => {
      const rng = new Rng(11);
      for (let round = 0; round < tries(4); round++) {
        for (const { fixture, call } of everyCommand(rng)) {
          const name = call[0] === 'object' ? call[1]! : call[0]!;
          if (CLOCK_OR_SEED.test(name) || call.includes('*')) continue;
          // A feed outlives FLUSHALL, and the IDs of its events come from the clock.
          if (call[0] === 'feed' && call[1] === 'create') continue;
          const reset = [['FLUSHALL'], ...fixture];
          const watch = ['WATCH', ...fixture.map((args) => args.find((word) => word[0] === '{')!)];
          const transaction = [['MULTI'], call, ['EXEC']];
          await compare([...reset, ...transaction, ...reset]);
          // EXEC aborts exactly if the call before it has changed a key.
          await compare([watch, call]);
          await compare(transaction);
        }
      }
    });
  },
);
