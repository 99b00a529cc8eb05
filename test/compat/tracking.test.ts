// Compares client-side caching with a real redis-server. Three clients with random options must get
// the same replies and invalidations from both, in the same order, and never cache stale data.

import { rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Rng } from '../../src/store/base/rng.js';
import { resp } from '../harness/raw-client.js';
import { HAS_REDIS, RedisServer } from '../harness/redis-server.js';
import { tries } from '../harness/scale.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { startServer, type TestServer } from '../integration/store/server/test-server.js';
import { recordComparedCommands } from './compared.js';
import { parseTree, type ReplyTree, render } from './resp-tree.js';

const CLIENTS = 4;
/**
 * A listen-only client for REDIRECT. It runs no transactions, because Redis 7.0 would embed
 * invalidations in its EXEC reply.
 */
const LISTENER = CLIENTS - 1;
const STEPS = 25;

/** A connection that records replies and pushes in arrival order. */
class RecordingClient {
  id = '';
  readonly #socket: Socket;
  #bytes = '';
  #trees: ReplyTree[] = [];
  #replies = 0;
  #wake: () => void = () => {};

  constructor(port: number) {
    this.#socket = connect(port, '127.0.0.1');
    this.#socket.setNoDelay(true);
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk.latin1Slice()));
  }

  /** Sends commands in one write; returns replies and pushes up to the last reply. */
  async call(...commands: readonly string[][]): Promise<ReplyTree[]> {
    this.#socket.write(commands.map((args) => resp(...args)).join(''), 'latin1');
    while (this.#replies < commands.length) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    this.#replies -= commands.length;
    return this.#trees.splice(0);
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(text: string): void {
    this.#bytes += text;
    let at = 0;
    for (let next = parseTree(this.#bytes, 0); next !== null; next = parseTree(this.#bytes, at)) {
      this.#trees.push(next.tree);
      if (!isPush(next.tree)) this.#replies++;
      at = next.end;
    }
    this.#bytes = this.#bytes.slice(at);
    this.#wake();
  }
}

function isPush({ kind, items }: ReplyTree): boolean {
  return kind === '>' || items[0]?.text === 'message';
}

/** Renders the replies in order, sorting the pushes between them. */
function renderInOrder(trees: readonly ReplyTree[]): string[] {
  const texts: string[] = [];
  const pushes: string[] = [];
  for (const tree of trees) {
    if (isPush(tree)) {
      pushes.push(render(tree, 'deep'));
    } else {
      texts.push(...pushes.splice(0).sort(), render(tree, 'exact'));
    }
  }
  return [...texts, ...pushes.sort()];
}

/** One of the two servers, and its clients. */
class ServerWithClients {
  readonly clients: RecordingClient[];
  readonly control: RecordingClient;

  constructor(port: number) {
    this.clients = Array.from({ length: CLIENTS }, () => new RecordingClient(port));
    this.control = new RecordingClient(port);
  }

  /** Resets the data and the clients. */
  async begin(protocols: readonly string[]): Promise<void> {
    await this.control.call(['flushall']);
    for (const [i, client] of this.clients.entries()) {
      await client.call(['reset'], ['hello', protocols[i]!]);
      client.id = (await client.call(['client', 'id'])).at(-1)!.text;
    }
    if (protocols[LISTENER] === '2') {
      await this.clients[LISTENER]!.call(['subscribe', '__redis__:invalidate']);
    }
  }

  /** What each client gets when one of them sends commands. */
  async step(who: number, commands: readonly string[][]): Promise<string[][]> {
    const sent = commands.map((args) => args.map((arg) => this.#numbered(arg)));
    const own = await this.clients[who]!.call(...sent);
    const seen: string[][] = [];
    for (const [i, client] of this.clients.entries()) {
      // CLIENT leaves CLIENT CACHING in force, and a subscriber may send PING.
      const last = i === LISTENER ? ['ping'] : ['client', 'id'];
      const rest = (await client.call(last)).slice(0, -1);
      const trees = [...(i === who ? own : []), ...rest];
      seen.push(renderInOrder(trees).map((text) => this.#withoutIds(text)));
    }
    return seen;
  }

  /** `#1` stands for the id of the second client. */
  #numbered(arg: string): string {
    return /^#\d$/.test(arg) ? this.clients[Number(arg[1])]!.id : arg;
  }

  #withoutIds(text: string): string {
    return text.replace(/(?<=redirect(?:=>| ):)\d+/, (id) => {
      return id === '0' ? id : `#${this.clients.findIndex((client) => client.id === id)}`;
    });
  }

  close(): void {
    for (const client of [...this.clients, this.control]) client.close();
  }
}

const pick = <T>(rng: Rng, from: readonly T[]): T => from[rng.below(from.length)]!;
const key = (rng: Rng): string => pick(rng, ['a', 'b', 'ba', 'c']);

const READS: readonly ((rng: Rng) => string[])[] = [
  (rng) => ['get', key(rng)],
  (rng) => ['mget', key(rng), key(rng)],
  (rng) => ['exists', key(rng)],
];
const WRITES: readonly ((rng: Rng) => string[])[] = [
  (rng) => ['set', key(rng), String(rng.below(9))],
  (rng) => ['mset', 'c', String(rng.below(9)), key(rng), '1'],
  (rng) => ['del', key(rng)],
  (rng) => ['append', key(rng), 'x'],
  (rng) => ['expire', key(rng), pick(rng, ['-1', '1000'])],
];

function dataCommand(rng: Rng): string[] {
  return pick(rng, rng.below(2) === 0 ? READS : WRITES)(rng);
}

/**
 * NOLOOP is only combined with BCAST. Without BCAST, Redis stops tracking a key that the client
 * itself changed, and sends no invalidation for the next change.
 */
function randomTrackingOptions(rng: Rng): string[] {
  const all = ['optin', 'optout', 'bcast', 'bcast noloop', 'prefix b', 'prefix c', 'prefix ba'];
  const some = all.filter(() => rng.below(6) === 0).flatMap((option) => option.split(' '));
  return rng.below(5) === 0 ? [...some, 'redirect', `#${LISTENER}`] : some;
}

function randomCommands(rng: Rng): string[][] {
  const kind = rng.below(12);
  if (kind === 0)
    return [
      ['client', 'tracking', 'on', ...randomTrackingOptions(rng)],
      ['client', 'trackinginfo'],
    ];
  const caching = ['client', 'caching', pick(rng, ['yes', 'no'])];
  const some = Array.from({ length: 1 + rng.below(3) }, () => dataCommand(rng));
  const commands = kind < 5 ? [['multi'], ...some, ['exec']] : some;
  return rng.below(2) === 0 ? [caching, ...commands] : commands;
}

describe.skipIf(!HAS_REDIS)('CLIENT TRACKING against redis-server', () => {
  const directory = temporaryDirectory();
  let redis: RedisServer;
  let helios: TestServer;
  let sides: readonly [ours: ServerWithClients, theirs: ServerWithClients];

  beforeAll(async () => {
    redis = await RedisServer.start(directory);
    helios = await startServer();
    sides = [new ServerWithClients(helios.port), new ServerWithClients(redis.port)];
  });

  afterAll(async () => {
    for (const side of sides) side.close();
    await helios.close();
    await recordComparedCommands(redis.port);
    await redis.kill();
    rmSync(directory, { recursive: true });
  });

  it('sends the same replies and invalidations', async () => {
    const rng = new Rng(1);
    for (let round = 0; round < tries(40); round++) {
      const history: string[] = [];
      const step = async (who: number, commands: string[][]): Promise<void> => {
        history.push(`${who}: ${commands.map((args) => args.join(' ')).join('; ')}`);
        const [ours, theirs] = await Promise.all(sides.map((side) => side.step(who, commands)));
        expect(ours, history.join('\n')).toEqual(theirs);
      };
      const protocols = Array.from({ length: CLIENTS }, () => pick(rng, ['3', '3', '3', '2']));
      await Promise.all(sides.map((side) => side.begin(protocols)));
      for (let who = 0; who < CLIENTS; who++) {
        if (who !== LISTENER || protocols[who] === '3') {
          await step(who, [['client', 'tracking', 'on', ...randomTrackingOptions(rng)]]);
        }
      }
      for (let i = 0; i < STEPS; i++) await step(rng.below(LISTENER), randomCommands(rng));
    }
  });
});
