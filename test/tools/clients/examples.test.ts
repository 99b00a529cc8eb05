// The examples of docs/use/client-examples.md whose clients the repository does not depend on.
// Python, Ruby and PHP need Debian's python3-redis, ruby-redis and php-redis.

import { spawnSync } from 'node:child_process';
import { describe, it } from 'vitest';
import { expectExampleSurvivesFailover, PYTHON } from '../../docs/manual/client-examples.js';

function fails(program: string, ...args: string[]): boolean {
  return spawnSync(program, args).status !== 0;
}

describe('writes before and after a failover: the example for', () => {
  it('node-redis', () =>
    expectExampleSurvivesFailover('node-redis', 'sentinel', import.meta.dirname));

  it('node-redis in Cluster mode', () =>
    expectExampleSurvivesFailover('node-redis in Cluster mode', 'cluster', import.meta.dirname));

  it.skipIf(fails(PYTHON, '-c', 'import redis; assert redis.VERSION >= (6,)'))(
    'redis-py in Cluster mode',
    () => expectExampleSurvivesFailover('redis-py in Cluster mode', 'cluster'),
  );

  it.skipIf(fails(PYTHON, '-c', 'import redis'))('redis-py', () =>
    expectExampleSurvivesFailover('redis-py', 'sentinel'),
  );

  it.skipIf(fails('ruby', '-e', "require 'redis'"))('redis-rb', () =>
    expectExampleSurvivesFailover('redis-rb', 'sentinel'),
  );

  it.skipIf(fails('php', '--ri', 'redis'))('phpredis', () =>
    expectExampleSurvivesFailover('phpredis', 'cluster'),
  );
});
