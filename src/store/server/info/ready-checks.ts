// ioredis begins each connection with a plain INFO, which takes a millisecond or two to compute.
// When thousands of clients reconnect after a failover, that alone would outlast their timeouts.
// In such a burst, the first INFO of a connection therefore gets a recent text.

import type { Client } from '../client.js';
import type { Server } from '../server.js';
import { infoText } from './sections.js';

const PERIOD_MS = 100;
/** More new connections than this in one period are a burst. */
const COMPUTED_PER_PERIOD = 5;

interface Period {
  /** In monotonic ms. */
  readonly endsAt: number;
  computed: number;
  /** By local address, on which the members' addresses in the text depend. */
  readonly texts: Map<string, string>;
}

const periods = new WeakMap<Server, Period>();
const haveAsked = new WeakSet<Client>();

/** The reply to INFO without arguments. */
export function defaultInfoText(server: Server, client: Client): string {
  if (haveAsked.has(client)) return infoText(server, client, []);
  haveAsked.add(client);
  const period = currentPeriod(server);
  const recent = period.texts.get(client.local);
  if (recent !== undefined && period.computed >= COMPUTED_PER_PERIOD) return recent;
  const text = infoText(server, client, []);
  period.computed += 1;
  period.texts.set(client.local, text);
  return text;
}

function currentPeriod(server: Server): Period {
  const now = server.clock.monotonic();
  const last = periods.get(server);
  if (last !== undefined && now < last.endsAt) return last;
  const period = { endsAt: now + PERIOD_MS, computed: 0, texts: new Map() };
  periods.set(server, period);
  return period;
}
