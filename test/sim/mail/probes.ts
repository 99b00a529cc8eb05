// Coverage probes: rare situations that the simulator must reach. Each is a line that a node logs,
// or a place in the sources where main.mjs inserts a call into its bundle.

import type { MailWorld } from './world.js';

interface ProbePlace {
  readonly name: string;
  /** Path below src/. */
  readonly file: string;
  /** The start of a statement, which occurs exactly once. The call is inserted before it. */
  readonly at: string;
  readonly when?: string;
}

const BODIES = 'mail/queue/bodies.ts';
const QUEUE = 'mail/queue/queue.ts';
const NEXT_HOP = 'mail/deliver/smtp/next-hop.ts';

const PLACES: readonly ProbePlace[] = [
  { name: 'shared body released', file: BODIES, at: 'if (body.jobs > 1 &&', when: 'body.jobs > 1' },
  {
    name: 'body in use at its orphan check',
    file: BODIES,
    at: 'if (isNeeded) await',
    when: 'isNeeded',
  },
  { name: 'orphaned body deleted', file: BODIES, at: 'if (isNeeded) await', when: '!isNeeded' },
  { name: 'inline body detached', file: QUEUE, at: 'await this.putPart(job.id, 0, bytes);' },
  { name: 'partial delivery', file: QUEUE, at: 'const timing = delayMs', when: 'isPartial' },
  { name: 'delivery recorded too late', file: QUEUE, at: 'if (isOurs) await', when: '!isOurs' },
  { name: 'large failed message kept', file: QUEUE, at: 'return this.kept.keep(', when: 'large' },
  {
    name: 'second server asked',
    file: NEXT_HOP,
    at: 'asked.push(opened.at);',
    when: 'asked.length > 0',
  },
  {
    name: 'refusal on a reused connection',
    file: NEXT_HOP,
    at: 'return unconfirmed.length',
    when: 'unconfirmed.length > 0',
  },
  {
    name: 'delivery in doubt',
    file: NEXT_HOP,
    at: 'open.needsReset = !',
    when: 'channel.isInDoubt',
  },
];

/** The start of each probe's log line. */
const LINES: Readonly<Record<string, string>> = {
  redelivery: 'Redelivering a message',
  'lease lost': 'Delivery aborted; the lease was lost',
  handover: 'Delivery left to other nodes',
  'node sick': 'Only this node fails',
  'node cured': 'This node delivers again',
  pause: 'Delivery paused',
  'pause over': 'Delivery resumed',
  'concurrency reduced': 'Delivery throttled',
  'bounce undeliverable': 'Bounce undeliverable',
  'queue full': 'Refusing new mail',
  suppression: 'Recipients suppressed',
  'refusal doubted': 'Refusal in doubt',
  'suppression withdrawn': 'Suppressions withdrawn',
};

export const PROBE_PATCHES = PLACES.map(({ name, file, at, when = 'true' }) => ({
  name,
  file,
  from: at,
  to: `if (${when}) globalThis.simProbe?.('${name}'); ${at}`,
}));

/** Counts the hits of all runs from its creation on. */
export class ProbeCounter {
  readonly #hits = new Map(
    [...PLACES.map(({ name }) => name), ...Object.keys(LINES)].map((name) => [name, 0]),
  );

  constructor() {
    Object.assign(globalThis, { simProbe: (name: string) => this.#add(name, 1) });
  }

  readLogs({ machines }: MailWorld): void {
    const events = machines.flatMap(({ logged }) => logged);
    for (const [name, start] of Object.entries(LINES)) {
      this.#add(name, events.filter(({ event }) => event.startsWith(start)).length);
    }
  }

  summary(): string {
    const hit = [...this.#hits].flatMap(([name, count]) => (count > 0 ? `${name} ${count}` : []));
    const missed = [...this.#hits].flatMap(([name, count]) => (count === 0 ? name : []));
    return `probes: ${hit.join(', ')}\nnever hit: ${missed.join(', ') || 'none'}`;
  }

  #add(name: string, count: number): void {
    this.#hits.set(name, this.#hits.get(name)! + count);
  }
}
