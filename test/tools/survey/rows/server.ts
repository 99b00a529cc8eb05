// Rows on a server with many connections, users, functions and audit entries.

import { strict as assert } from 'node:assert';
import { httpPort } from '../../../harness/http-api.js';
import { RespClient } from '../../../harness/resp-client.js';
import { cli, get, numbersTo, onePage } from '../common-rows.js';
import { dataSet, type Row } from '../row.js';
import type { Site } from '../site.js';

const REPLY_MS_MAX = 60_000;
const MESSAGES = 20;

function connect(site: Site): Promise<RespClient[]> {
  return Promise.all(
    numbersTo(site.size).map(async (n) => {
      const client = await RespClient.connect('127.0.0.1', site.server.port, REPLY_MS_MAX);
      site.defer(() => client.close());
      assert.equal(await client.call(['CLIENT', 'SETNAME', `app-${n}`]), 'OK');
      return client;
    }),
  );
}

/** A command whose reply must have at least one line or element for each item. */
function listing(line: string): Row<unknown> {
  const [name, ...args] = line.split(' ');
  return {
    interface: 'RESP',
    feature: line,
    hasPeer: true,
    async call({ redis, size }) {
      const reply = (await redis.call(name!, ...args)) as string | unknown[];
      assert.ok((typeof reply === 'string' ? reply.split('\n') : reply).length >= size);
    },
  };
}

const connections = dataSet({
  unit: 'connections',
  size: 20,
  prepare: connect,
  rows: [
    listing('CLIENT LIST'),
    get('dashboard', '/v1/activity/clients', /node-/),
    {
      interface: 'HTTP',
      feature: 'GET /metrics',
      async call({ server }) {
        const response = await fetch(`http://127.0.0.1:${httpPort(server)}/metrics`);
        assert.match(await response.text(), /connected_clients/);
      },
    },
    cli('top --count 1 --every 1', /node-3/, () => ({ items: 100, pauseMs: 1000 })),
    {
      interface: 'RESP',
      feature: 'BLPOP of all connections, one RPUSH',
      hasPeer: true,
      async call({ redis, size }, clients) {
        const pops = clients.map((client) => client.call(['BLPOP', 'work', '0']));
        await redis.rpush('work', ...numbersTo(size));
        assert.equal(new Set((await Promise.all(pops)).map(String)).size, size);
      },
    },
    {
      interface: 'RESP',
      feature: `${MESSAGES} PUBLISH beside a pattern for each connection`,
      hasPeer: true,
      before: (_, clients) =>
        Promise.all(clients.map((client, n) => client.call(['PSUBSCRIBE', `user:${n}:*`]))),
      async call({ redis }) {
        for (const n of numbersTo(MESSAGES)) assert.equal(await redis.publish(`news:${n}`, 'x'), 0);
      },
    },
  ],
});

function createUsers({ redis, size }: Site, rule = '+@read'): Promise<unknown> {
  return Promise.all(
    numbersTo(size).map((n) =>
      redis.call('ACL', 'SETUSER', `tenant-${n}`, 'on', '>secret', `~tenant:${n}:*`, rule),
    ),
  );
}

const users = dataSet({
  unit: 'users',
  size: 5,
  prepare: createUsers,
  rows: [
    {
      interface: 'RESP',
      feature: 'ACL SETUSER of each user',
      hasPeer: true,
      async call(site) {
        await createUsers(site, '+@write');
        return async () => assert.match(String(await site.redis.acl('LIST')), /\+@write/);
      },
    },
    listing('ACL LIST'),
    get('HTTP', '/api/v1/users', /tenant-4/),
    get('dashboard', '/admin/audit', /tenant-/, onePage),
    get('dashboard', '/v1/activity/slowlog', /\[/, onePage),
    cli('slowlog', /\S/, onePage),
  ],
});

function loadLibraries({ redis, size }: Site): Promise<unknown> {
  const source = (n: number): string =>
    `#!lua name=library${n}\nredis.register_function('f${n}', function() return ${n} end)`;
  return Promise.all(numbersTo(size).map((n) => redis.function('LOAD', 'REPLACE', source(n))));
}

const functions = dataSet({
  unit: 'function libraries',
  size: 2,
  prepare: loadLibraries,
  rows: [
    {
      interface: 'RESP',
      feature: 'FUNCTION LOAD and FCALL of each library',
      hasPeer: true,
      async call(site) {
        await loadLibraries(site);
        const numbers = numbersTo(site.size);
        const results = await Promise.all(numbers.map((n) => site.redis.fcall(`f${n}`, 0)));
        assert.deepEqual(results, numbers);
      },
    },
    listing('FUNCTION LIST WITHCODE'),
    {
      interface: 'RESP',
      feature: 'FUNCTION DUMP and RESTORE',
      hasPeer: true,
      mayBlock: true,
      async call({ redis }) {
        const dump = (await redis.callBuffer('FUNCTION', 'DUMP')) as Buffer;
        assert.equal(await redis.call('FUNCTION', 'RESTORE', dump, 'REPLACE'), 'OK');
      },
    },
  ],
});

export const SERVER = [connections, users, functions];
