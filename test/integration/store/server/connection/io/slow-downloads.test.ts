// Clients that are slow to read large values, and the memory of a real node.

import { expect, onTestFinished, test } from 'vitest';
import { startAlone } from '../../../../../harness/daemon.js';
import { RawClient, resp } from '../../../../../harness/raw-client.js';
import { ask, infoAt } from '../../../../../harness/resp-client.js';
import { temporaryDirectory } from '../../../../../harness/temporary-directory.js';
import { eventually } from '../../../../../harness/waiting.js';

const VALUE_BYTES = 20_000_000;
const READERS = 20;

async function startNode() {
  const daemon = await startAlone(`${temporaryDirectory()}/data`);
  onTestFinished(async () => void (await daemon.kill()));
  const memory = async (field: string) => Number((await infoAt(daemon.port, 'memory'))[field]);
  return { daemon, memory };
}

test('slow readers need no copy of a value, and get it as it was', async () => {
  const { daemon, memory } = await startNode();
  const value = '0123456789'.repeat(VALUE_BYTES / 10);
  const readers = Array.from({ length: READERS }, () => new RawClient(daemon.port));
  await readers[0]!.send(resp('SET', 'k', value)).expect('+OK\r\n');
  const before = await memory('used_memory_rss');

  for (const reader of readers) reader.lines('GET k', 'PING').socket.pause();
  await eventually('all downloads have begun', async () =>
    (await ask(daemon.port, 'INFO commandstats')).includes(`cmdstat_get:calls=${READERS},`),
  );
  expect(await memory('mem_clients_normal')).toBeGreaterThan((READERS * VALUE_BYTES) / 4);
  expect((await memory('used_memory_rss')) - before).toBeLessThan((READERS * VALUE_BYTES) / 4);

  await ask(daemon.port, 'SETRANGE k 19000000 changed');
  readers[0]!.socket.resume();
  await readers[0]!.expect(`$${VALUE_BYTES}\r\n${value}\r\n+PONG\r\n`);
  for (const reader of readers) reader.destroy();
});

test('a slow reader of a range does not keep the rest of a replaced value in memory', async () => {
  const { daemon, memory } = await startNode();
  const writer = new RawClient(daemon.port);
  const set = Buffer.from(resp('SET', 'k', '0123456789'.repeat(VALUE_BYTES / 10)));
  const before = await memory('used_memory_rss');
  const readers = Array.from({ length: 40 }, () => new RawClient(daemon.port));
  for (const [i, reader] of readers.entries()) {
    await writer.send(set).expect('+OK\r\n');
    reader.send('GETRANGE k 5 1000004\r\n'.repeat(20)).socket.pause();
    await eventually('a reply is pending', async () => {
      const clients = await ask(daemon.port, 'CLIENT LIST');
      return clients.match(/ omem=\d{7}/g)?.length === i + 1;
    });
  }
  const grown = (await memory('used_memory_rss')) - before;
  expect(grown).toBeLessThan(0.75 * readers.length * VALUE_BYTES);

  readers[0]!.socket.resume();
  await readers[0]!.length(20 * 1_000_012);
  expect(readers[0]!.received.startsWith(`$1000000\r\n${'5678901234'.repeat(100_000)}\r\n`)).toBe(
    true,
  );
  for (const client of [writer, ...readers]) client.destroy();
});
