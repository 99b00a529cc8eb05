// Replays the recorded connection handshakes of client libraries. An error reply would break or
// degrade the library. Libraries in package.json are tested directly instead.

import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { RawClient, resp } from '../../harness/raw-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

let daemon: Daemon;
let sentinelPort = 0;

beforeAll(async () => {
  sentinelPort = await freePort();
  const flags = ['-cluster-enabled=yes', `-sentinel-port=${sentinelPort}`];
  daemon = await startAlone(join(temporaryDirectory(), 'data'), flags);
});
afterAll(() => daemon?.kill());

interface Handshake {
  /** No argument has a space. */
  readonly sends: readonly string[];
  /** The library fails to connect without this reply. */
  readonly needs: RegExp;
}

const GO_REDIS = [
  'hello 3',
  'client maint_notifications on moving-endpoint-type internal-ip',
  'client setinfo LIB-NAME go-redis(,go1.26.3)',
  'client setinfo LIB-VER 9.22.0',
];
const GO_REDIS_SENTINEL = GO_REDIS.filter((line) => !line.includes('maint'));
const VALKEY_GO = [
  'HELLO 3',
  'CLIENT TRACKING ON OPTIN',
  'CLIENT SETINFO LIB-NAME valkey',
  'CLIENT SETINFO LIB-VER 1.0.76',
];
const SENTINEL_EVENTS = '+sentinel +slave -sdown +sdown +switch-master +reboot';
const GLIDE = ['HELLO 3', 'CLIENT SETINFO LIB-NAME GlideJS', 'CLIENT SETINFO LIB-VER unknown'];
const OWNS_ALL_SLOTS = /\*1\r\n\*3\r\n:0\r\n:16383\r\n/;
const ADDRESS = /\*2\r\n\$9\r\n127\.0\.0\.1\r\n\$\d\r\n\d+\r\n/;

const DATA_HANDSHAKES: Record<string, Handshake> = {
  'go-redis 9.22.0': { sends: [...GO_REDIS, 'set k v'], needs: /:3\r\n[\s\S]*(?:\+OK\r\n){4}/ },
  'go-redis 9.22.0, Cluster': { sends: [...GO_REDIS, 'cluster slots'], needs: OWNS_ALL_SLOTS },
  'valkey-go 1.0.76': {
    sends: [...VALKEY_GO, 'SET k v', 'CLIENT CACHING YES', 'MULTI', 'PTTL k', 'GET k', 'EXEC'],
    needs: /\*2\r\n:-1\r\n\$1\r\nv\r\n/,
  },
  'valkey-go 1.0.76, Cluster': { sends: [...VALKEY_GO, 'CLUSTER SLOTS'], needs: OWNS_ALL_SLOTS },
  'valkey-glide 2.5.2': { sends: [...GLIDE, 'INFO REPLICATION'], needs: /\r\nrole:master\r\n/ },
  'valkey-glide 2.5.2, Cluster': {
    sends: [...GLIDE, 'CLIENT SETNAME glide_management_connection', 'PING', 'CLUSTER SLOTS'],
    needs: OWNS_ALL_SLOTS,
  },
  'StackExchange.Redis 3.1.31': {
    sends: [
      'HELLO 3',
      'CLIENT SETNAME vm(SE.Redis-v3.0.0.0)',
      'CLIENT SETINFO lib-name SE.Redis',
      'CLIENT SETINFO lib-ver 3.0.0.0',
      'CLIENT ID',
      'CONFIG GET replica-read-only',
      'CONFIG GET databases',
      'SENTINEL MASTERS',
      'INFO replication',
      'INFO server',
      'CLUSTER NODES',
      'GET __Booksleeve_TieBreak',
    ],
    // A data node answers SENTINEL, but its INFO must not identify it as a Sentinel.
    needs: /mymaster[\s\S]*\r\nredis_mode:cluster\r\n/,
  },
};

const SENTINEL_HANDSHAKES: Record<string, Handshake> = {
  'go-redis 9.22.0': {
    sends: [
      ...GO_REDIS_SENTINEL,
      'sentinel get-master-addr-by-name mymaster',
      'sentinel sentinels mymaster',
      'subscribe +switch-master +replica-reconf-done',
    ],
    needs: ADDRESS,
  },
  'valkey-go 1.0.76': {
    sends: [
      ...VALKEY_GO,
      `UNSUBSCRIBE ${SENTINEL_EVENTS}`,
      'PING',
      'SENTINEL SENTINELS mymaster',
      'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster',
      `SUBSCRIBE ${SENTINEL_EVENTS}`,
    ],
    needs: ADDRESS,
  },
  'StackExchange.Redis 3.1.31': {
    sends: [
      'HELLO 3',
      'SENTINEL MASTERS',
      'INFO replication',
      'INFO server',
      'PING',
      'SUBSCRIBE +switch-master',
      'SUBSCRIBE +sentinel',
      'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster',
      'SENTINEL REPLICAS mymaster',
    ],
    needs: /mode\r\n\$8\r\nsentinel\r\n[\s\S]*\r\nredis_mode:sentinel\r\n/,
  },
};

/** Returns everything received before the reply to a final ECHO. */
async function repliesTo(port: number, lines: readonly string[]): Promise<string> {
  const client = new RawClient(port);
  client.send(...lines.map((line) => resp(...line.split(' '))), resp('ECHO', 'the end'));
  const received = await client.answer(/the end\r\n$/);
  client.destroy();
  return received;
}

async function expectHandshake(port: number, { sends, needs }: Handshake): Promise<void> {
  const replies = await repliesTo(port, sends);
  expect(replies).toMatch(/the end\r\n$/);
  expect(replies.match(/^-[A-Z]+ .*$/gm)).toBeNull();
  expect(replies).toMatch(needs);
}

it.each(Object.keys(DATA_HANDSHAKES))('%s connects', (name) =>
  expectHandshake(daemon.port, DATA_HANDSHAKES[name]!),
);
it.each(Object.keys(SENTINEL_HANDSHAKES))('%s finds the master at the Sentinel port', (name) =>
  expectHandshake(sentinelPort, SENTINEL_HANDSHAKES[name]!),
);
