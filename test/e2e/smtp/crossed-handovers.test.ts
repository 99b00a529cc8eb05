// Two nodes share one connection to a smarthost, and each has been refused for one of two senders.
// The senders take turns, and so do the nodes, so each node could always lease the wrong message.

import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../harness/waiting.js';
import { queueIdOf, sendOne } from './client.js';
import { OutboundRig } from './outbound-rig.js';
import { removeStore, startStore, urlOf } from './store.js';

const SOURCES = ['127.0.0.2', '127.0.0.3'];

it('messages that two nodes leave to each other are all delivered', async () => {
  const store = await startStore();
  onTestFinished(() => removeStore(store));
  const rig = await OutboundRig.open(urlOf(store));
  onTestFinished(() => rig.close());
  const hop = await rig.provider();
  for (const source of SOURCES) {
    await rig.start(
      `host: "${hop.address}", source_address: ${source}`,
      'destination_concurrency: 1',
    );
  }
  const { smtpPort, service } = rig.nodes[0]!;
  const { admin } = service.queue.jobs;

  /** Returns the ID of a message that is on hold after a refusal of this source. */
  async function holdRefused(source: string): Promise<string> {
    hop.script = async (verb, { client }) => {
      if (verb !== 'MAIL' || client !== source) return undefined;
      await admin.pause();
      return '550 Not from here';
    };
    for (;;) {
      const id = queueIdOf(await sendOne(smtpPort, { from: `app@sender${source.at(-1)}.test` }));
      await eventually('a node has tried', async () => (await rig.queue.show(id))?.attempts !== 0);
      if ((await rig.queue.show(id)) === null) continue;
      await rig.queue.change('hold', [id]);
      await admin.resume();
      return id;
    }
  }

  // The order of the leases is a matter of chance, so the test tries twice.
  for (let round = 0; round < 2; round++) {
    const ids = [await holdRefused(SOURCES[round]!), await holdRefused(SOURCES[1 - round]!)];
    const before = hop.received.length;
    hop.script = () => undefined;
    await rig.queue.change('release', ids);
    await eventually('both are delivered', () => hop.received.length === before + 2, 45_000);
    expect(
      hop.received
        .slice(before)
        .map(({ session }) => session.client)
        .sort(),
    ).toEqual(SOURCES);
  }
});
