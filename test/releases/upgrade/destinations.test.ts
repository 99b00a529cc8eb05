// Up to 0.10.0, SORT and COPY could write to another destination than the one that was checked. A
// log of that version must replay with its results, while an upgraded node refuses such calls.

import { rmSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { EXACT_DESTINATIONS_LEVEL } from '../../../src/base/feature-levels.js';
import { Rng } from '../../../src/base/rng.js';
import { startAlone } from '../../harness/daemon.js';
import { fixtureFor } from '../../harness/every-write.js';
import { oddCall, VARIABLE_KEY_COMMANDS } from '../../harness/odd-calls.js';
import { hasRelease, versionOptions } from '../../harness/releases.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { tries } from '../../harness/scale.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { CALL_AND_FLUSH_WORK, createComparer } from './released-member.js';

const RELEASE = '0.10.0';
const LEVEL = EXACT_DESTINATIONS_LEVEL - 1;

describe.skipIf(!hasRelease(RELEASE))(`at the feature level of ${RELEASE}`, () => {
  it.each(['~*', '~{t}* ~by ~get ~limit db=0,2'])('odd calls apply as released for %s', (rules) => {
    const run = createComparer(RELEASE, LEVEL);
    const rng = new Rng(rules.length);
    run('ACL', 'SETUSER', 'default', 'resetkeys', ...rules.split(' '));
    for (const command of VARIABLE_KEY_COMMANDS) {
      for (const call of fixtureFor(command, 't')) run(...call);
      for (
        let round = 0;
        round < tries(/^(?:sort|copy)$/.test(command.name) ? 1000 : 100);
        round++
      ) {
        const call = oddCall(command, 't', rng);
        run(...call);
        run('EVAL', CALL_AND_FLUSH_WORK, '0', ...call);
        run('EVAL', CALL_AND_FLUSH_WORK, '0', 'COMMAND', 'GETKEYSANDFLAGS', ...call);
      }
      run('DEBUG', 'DIGEST');
    }
  });

  it('a node replays the unchecked writes in its log, and refuses new ones', async () => {
    const directory = temporaryDirectory();
    const node = await startAlone(
      directory,
      [`-max-feature-level=${LEVEL}`],
      versionOptions(RELEASE),
    );
    onTestFinished(async () => {
      await node.kill();
      rmSync(directory, { recursive: true });
    });
    const { port } = node;
    await ask(port, 'RPUSH list 2 1');
    await ask(port, 'ACL SETUSER default resetkeys ~list ~by %R~kept* db=0');
    expect(await ask(port, 'SORT list STORE by STORE kept')).toBe('2');
    expect(await ask(port, 'COPY list by DB 0 DB 1')).toBe('1');
    const digest = await ask(port, 'DEBUG DIGEST');
    await node.kill();
    await node.restartAs(versionOptions('current'));

    expect(await raftInfo(port)).toMatchObject({ raft_feature_level: String(LEVEL) });
    expect(await ask(port, 'LRANGE kept 0 -1')).toBe('1,2');
    expect(await ask(port, 'SORT list STORE by STORE kept-too')).toMatch(/^NOPERM/);
    expect(await ask(port, 'COPY list by DB 0 DB 2')).toMatch(/^NOPERM/);
    expect(await ask(port, 'DEBUG DIGEST')).toBe(digest);
    expect(await ask(port, 'SORT list STORE by')).toBe('2');
  });
});
