// The figures of the destinations: their bounds, their order in the view, and text from servers.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { DESTINATIONS_MAX } from '../../../../src/mail/queue/destination-figures.js';
import { readOverview } from '../../../../src/mail/queue/destination-overview.js';
import { FigureRecorder } from '../../../../src/mail/queue/figure-recorder.js';
import { SERVERS, type TestServer } from '../../client/jobs/test-store.js';

let server: TestServer;
beforeAll(async () => {
  server = await SERVERS[0]![1]();
});
afterAll(() => server.close());

const NO_RUNS = { newlyDeferred: [], rejection: null };

function deliver(recorder: FigureRecorder, destination: string, count: number, refusal = ''): void {
  const accepted = Array.from({ length: count }, (_, at) => `user${at}@${destination}`);
  const refused = refusal === '' ? [] : [{ to: `ann@${destination}`, reason: refusal }];
  const replies = { destination, host: null, isBounce: false, accepted, refused };
  recorder.noteReplies({ ...replies, ...NO_RUNS, deferred: refused.length }, Date.now());
}

it('a flood of small destinations stays within the limit, and displaces no provider', async () => {
  const recorder = new FigureRecorder(server.store, 'flood:');
  deliver(recorder, 'provider.test', 50, '421 4.7.0 Not now');
  for (let at = 0; at < DESTINATIONS_MAX + 500; at += 1) {
    deliver(recorder, `small${at}.test`, 1);
    if (at % 1_000 === 0) await recorder.save();
  }
  await recorder.save();
  expect(await readOverview(server.store, 'flood:', 1)).toMatchObject({
    total: DESTINATIONS_MAX,
    overview: [{ name: 'provider.test', day: { delivered: 50, deferred: 1 } }],
  });
});

it('nodes that save at the same moment lose no counts', async () => {
  const recorders = [1, 2, 3].map(() => new FigureRecorder(server.store, 'race:'));
  for (const recorder of recorders) deliver(recorder, 'a.test', 2);
  await Promise.all(recorders.map((recorder) => recorder.save()));
  const { overview } = await readOverview(server.store, 'race:', 10);
  expect(overview).toMatchObject([{ hour: { delivered: 6 } }]);
});

it('failures rank above volume, and a reply is short plain text', async () => {
  const recorder = new FigureRecorder(server.store, 'order:');
  deliver(recorder, 'busy.test', 90);
  deliver(recorder, 'blocking.test', 0, `550 \x1b[2J\r\n${'x'.repeat(5_000)}`);
  recorder.note('failed', 'blocking.test', Date.now());
  await recorder.save();
  const { overview } = await readOverview(server.store, 'order:', 10);
  expect(overview.map(({ name }) => name)).toEqual(['blocking.test', 'busy.test']);
  expect(overview[0]!.refusal!.reply).toMatch(/^550 [ -~]{200,400}$/);
});

it('a node whose clock is ahead records no delivery in the future', async () => {
  const recorder = new FigureRecorder(server.store, 'clock:');
  const replies = { destination: 'a.test', host: null, isBounce: false, refused: [], deferred: 0 };
  recorder.noteReplies(
    { ...replies, ...NO_RUNS, accepted: ['ann@a.test'] },
    Date.now() + 86_400_000,
  );
  await recorder.save();
  const [report] = (await readOverview(server.store, 'clock:', 10)).overview;
  expect(report!.deliveredAt).toBeLessThan(Date.now() + 60_000);
  expect(report!.hour.delivered).toBe(1);
});
