// Mail nodes of the previous release and of this version share a queue, and hand mail over.

import { expect, it } from 'vitest';
import type { Daemon } from '../../harness/daemon.js';
import { hasRelease, PREVIOUS_RELEASE, releaseDirectory } from '../../harness/releases.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { sendOne } from './client.js';
import { registeredPorts } from './node.js';
import { type OutboundRig, useOutboundRig } from './outbound-rig.js';

let store: Daemon;
let rig: OutboundRig;

useOutboundRig((opened, shared) => {
  rig = opened;
  store = shared;
});

const ADDRESSES = { released: '127.0.0.1', 'node-0': '127.0.0.2' };
/** Mail that is deferred on the schedule would never arrive. */
const NO_RETRY = 'retry_schedule: [1h]';

it.skipIf(!hasRelease(PREVIOUS_RELEASE)).each(['released', 'node-0'] as const)(
  'second tries and trials cross versions, and find the sick node %s',
  { timeout: 120_000 },
  async (sick) => {
    let isSick = false;
    const hop = await rig.provider((verb, { client }, line) => {
      if (verb !== 'RCPT') return undefined;
      if (line.includes('<nobody@')) return '550 No';
      return isSick && client === ADDRESSES[sick] ? '450 Not now' : undefined;
    });
    rig.spawn('released', hop.port, NO_RETRY, releaseDirectory(PREVIOUS_RELEASE));
    const released = (await registeredPorts('released', store)).smtp_port;
    await rig.start(
      `host: 127.0.0.1, port: ${hop.port}, tls: none, source_address: ${ADDRESSES['node-0']}`,
      NO_RETRY,
    );
    const ports = { released, 'node-0': rig.nodes[0]!.smtpPort };
    const sent: string[] = [];
    const sendUntil = (what: string, isDone: () => boolean | Promise<boolean>) =>
      eventually(
        what,
        async () => {
          const to = [0, 1, 2, 3, 4, 5].map((at) => `user${sent.length + at}@b.test`);
          sent.push(...to);
          await Promise.all(
            to.map((one, at) => sendOne(at % 2 ? released : ports['node-0'], { to: [one] })),
          );
          await sleep(300);
          return isDone();
        },
        60_000,
      );
    const clientsFor = (text: string) =>
      new Set(
        hop.sessions
          .filter(({ commands }) => commands.join().includes(text))
          .map(({ client }) => client),
      );
    await sendUntil('both nodes deliver', () => clientsFor('<user').size === 2);

    await sendOne(ports[sick], { to: ['nobody@b.test'] });
    await eventually('the bounce arrives', () => hop.received.some(({ from }) => from === ''));
    expect(clientsFor('<nobody@').size).toBe(2);
    expect(await rig.doctor()).toBe('');

    isSick = true;
    await sendUntil('doctor names the node', async () =>
      (await rig.doctor()).includes(`SMTP node ${sick}: cannot deliver`),
    );
    await eventually('all mail arrives', () => hop.received.length > sent.length, 50_000);
    const delivered = hop.received.filter(({ from }) => from !== '').flatMap(({ to }) => to);
    expect(delivered.sort()).toEqual(sent.sort());
  },
);
