// Which keys and databases `apply` lets a restricted user reach. Up to 0.10.0, SORT and COPY could
// write to another destination than the one that was checked. A log must replay with the results of
// its release, while an upgraded node refuses such calls.

import { rmSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Rng } from '../../../src/store/base/rng.js';
import { startAlone } from '../../harness/daemon.js';
import { fixtureFor } from '../../harness/every-write.js';
import { oddCall, VARIABLE_KEY_COMMANDS } from '../../harness/odd-calls.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { unpackFixture } from './fixtures.js';
import { RecordedMember } from './recorded-member.js';
import { recordedReleases } from './recording.js';

const FIRST_USER_NUMBER = 2;

function drawOddCalls(rng: Rng): { setup: string[][]; calls: string[][] }[] {
  return VARIABLE_KEY_COMMANDS.map((command) => {
    const length = command.name === 'sort' || command.name === 'copy' ? 250 : 25;
    const calls = Array.from({ length }, () => oddCall(command, 't', rng));
    return { setup: fixtureFor(command, 't'), calls };
  });
}

describe.each(recordedReleases('0.10.0'))('odd calls apply as in %s', (release) => {
  it.each(['~*', '~{t}* ~by ~get ~limit db=0,2'])('for a user with %s', (rules) => {
    const { run, runInScript, recording } = new RecordedMember(release, `odd calls for ${rules}`);
    run('ACL', 'SETUSER', 'default', 'resetkeys', ...rules.split(' '));
    const groups = recording.value('calls', () => drawOddCalls(new Rng(rules.length)));
    for (const { setup, calls } of groups) {
      for (const args of setup) run(...args);
      for (const call of calls) {
        run(...call);
        runInScript(...call);
        runInScript('COMMAND', 'GETKEYSANDFLAGS', ...call);
      }
      run('DEBUG', 'DIGEST');
    }
  });
});

describe.each(recordedReleases('0.3.0'))('permissions apply as in %s', (release) => {
  it('to repeated destinations', () => {
    const { run } = new RecordedMember(release, 'repeated destinations');
    run('RPUSH', 'list', '1');
    run('ACL', 'SETUSER', 'default', 'resetkeys', '~list', '~by', 'db=0');
    run('SORT', 'list', 'STORE', 'by', 'STORE', 'other');
    run('COPY', 'list', 'by', 'DB', '0', 'DB', '1');
  });

  it('to a user who deletes itself within a transaction', () => {
    const member = new RecordedMember(release, 'deleted user');
    member.run('ACL', 'SETUSER', 'ann', 'on', '~*', '+@all');
    const { reply } = member.transaction(['ACL DELUSER ann', 'SET key 1'], FIRST_USER_NUMBER);
    expect(reply).toContain(':1\r\n-NOPERM');
  });
});

// The default user has the rules `~list ~by %R~kept* db=0`. The log has the calls `SORT list STORE
// by STORE kept` and `COPY list by DB 0 DB 1`, which 0.10.0 allowed.
it('a node replays the unchecked writes in a log of 0.10.0, and refuses new ones', async () => {
  const directory = temporaryDirectory();
  const node = await startAlone(unpackFixture('0.10.0', 'destinations', directory));
  onTestFinished(async () => {
    await node.kill();
    rmSync(directory, { recursive: true });
  });
  const { port } = node;
  expect(await ask(port, 'LRANGE kept 0 -1')).toBe('1,2');
  expect(await ask(port, 'INFO keyspace')).toContain('db1:keys=1,');
  expect(await ask(port, 'SORT list STORE by STORE kept-too')).toMatch(/^NOPERM/);
  expect(await ask(port, 'COPY list by DB 0 DB 2')).toMatch(/^NOPERM/);
  expect(await ask(port, 'SORT list STORE by')).toBe('2');
});
