// `npm run bench -- --only history`: what the mail history costs the store, and how fast it is
// searched. `--only history/PART` selects one of PARTS.

import { join } from 'node:path';
import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import {
  connectStore,
  type StoreConnection,
} from '../../../src/client/connection/connect-store.js';
import { encodeEvent } from '../../../src/mail/history/events.js';
import type { HistoryPage } from '../../../src/mail/history/history-types.js';
import { append } from '../../../src/mail/history/lua/texts.js';
import { historyKeys } from '../../../src/mail/history/streams.js';
import { HistoryUpkeep } from '../../../src/mail/history/upkeep.js';
import { removeStore, urlOf } from '../../e2e/smtp/store.js';
import { startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { typicalEvents } from '../../harness/mail-events.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sleep } from '../../harness/waiting.js';
import { CountingSink } from './counting-sink.js';
import { atMost, type Bench, type Figure, median } from './figure.js';
import { LatencyProbe } from './latency-probe.js';
import { measureRelay, prepareNode, type Relay } from './relay.js';
import { measureInTurn, selectParts } from './replicated-pair.js';
import { startHeliosCluster, stopTargets } from './targets.js';

const PARTS = { cpu: storeCpu, search };
const NAMESPACE = 'helios:mail:';
const SEARCHED_MESSAGES = 500_000;
const BATCH_MESSAGES = 500;

export async function* mailHistory({ rounds, part }: Bench): AsyncGenerator<Figure> {
  for (const run of selectParts(PARTS, part)) {
    yield* run(rounds);
    await stopTargets();
  }
}

/** Two nodes with separate queues take turns on one store. The small bound keeps one trimming. */
async function* storeCpu(rounds: number): AsyncGenerator<Figure> {
  const store = await startHeliosCluster('every');
  const sink = new CountingSink();
  const host = `127.0.0.1:${await sink.listen()}`;
  const relays: Relay[] = [];
  const start = async (enabled: boolean): Promise<Relay> => {
    const node = await prepareNode(store, {
      store: {
        url: `valkey://127.0.0.1:${store.port}`,
        command_timeout: '30s',
        namespace: `${enabled}:`,
      },
      next_hop: { host, dns: ['127.0.0.1:9'] },
      history: { enabled, max_size: '1mb' },
    });
    relays.push({ store, node });
    await node.start();
    return { store, node };
  };
  try {
    const sides = { ours: await start(true), base: await start(false) };
    // The warm-up round must fill the history, so that every measured round pays for trimming.
    const size = { bytes: 1_024, messages: 3_000 };
    const medianOf = await measureInTurn(sides, rounds, (side) => measureRelay(side, sink, size));
    yield {
      what: 'store CPU time per 1 KB message, history on / off',
      unit: 'ms',
      ...medianOf('storeMs'),
      goal: atMost(1.15),
    };
    yield { what: '  SMTP node', unit: 'ms', ...medianOf('nodeMs') };
  } finally {
    await Promise.all(relays.map(({ node }) => node.kill()));
    sink.close();
  }
}

async function* search(rounds: number): AsyncGenerator<Figure> {
  const daemon = await startAlone(join(temporaryDirectory(), 'data'), [FREE_HTTP_PORT]);
  const store = await connectStore(urlOf(daemon), { commandTimeoutMs: 60_000 });
  let probe: LatencyProbe | undefined;
  try {
    await fill(store);
    const used = parseInfo(await store.command('info', 'memory')).used_memory;
    yield {
      what: 'memory per message / 1 KB',
      unit: 'B',
      ours: Number(used) / SEARCHED_MESSAGES,
      base: 1_024,
      goal: atMost(1),
    };
    probe = new LatencyProbe(daemon.port);
    await probe.longestWait();
    await sleep(3_000);
    const idleWait = await probe.longestWait();
    const { to, messageId, queueId } = typicalEvents(7)[0]!;
    for (const [name, value] of Object.entries({ to, message_id: messageId, id: queueId })) {
      const times: number[] = [];
      while (times.length < rounds) {
        const startedAt = performance.now();
        const page = (await http(daemon, 'GET', `/v1/mail/history?${name}=${value}`))
          .body as HistoryPage;
        times.push(performance.now() - startedAt);
        if (page.messages.at(-1)?.id !== queueId)
          throw new Error(`the search by ${name} is incomplete`);
      }
      yield {
        what: `search of 500,000 messages by ${name} / 1 s`,
        unit: 'ms',
        ours: median(times),
        base: 1_000,
        goal: atMost(1),
      };
    }
    yield {
      what: 'longest write of another client, searching / idle',
      unit: 'ms',
      ours: await probe.longestWait(),
      base: idleWait,
    };
  } finally {
    await probe?.stop();
    store.close();
    await removeStore(daemon);
  }
}

async function fill(store: StoreConnection): Promise<void> {
  const upkeep = new HistoryUpkeep(store, NAMESPACE);
  for (let first = 0; first < SEARCHED_MESSAGES; first += BATCH_MESSAGES) {
    const events = Array.from({ length: BATCH_MESSAGES }, (_, at) =>
      typicalEvents(first + at),
    ).flat();
    await store.command(
      'eval',
      append,
      1,
      historyKeys(NAMESPACE).events,
      0,
      ...events.map(encodeEvent),
    );
    for (let hasMore = true; hasMore;) hasMore = await upkeep.index();
  }
}
