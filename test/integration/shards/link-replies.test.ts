// How a link to another shard, or to the target of MIGRATE, parses replies.

import { expect, it, onTestFinished } from 'vitest';
import { tcp } from '../../../src/platform/network/net.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { ShardLink } from '../../../src/store/server/sharding/link.js';

async function linkReceiving(replies: string): Promise<ShardLink> {
  const listener = await tcp.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    connection.onData(() => {});
    connection.write(replies);
  });
  const link = new ShardLink(tcp, systemClock, listener, 20_000);
  onTestFinished(() => {
    link.close();
    return listener.close();
  });
  return link;
}

it('matches replies to requests, and preserves binary data that spans chunks', async () => {
  const value = '\xff\r\n\x00'.repeat(50_000);
  const link = await linkReceiving(
    `*1\r\n+OK\r\n-GONE x\r\n$${value.length}\r\n${value}\r\n:7\r\n`,
  );
  const replies = await Promise.allSettled([1, 2, 3, 4].map(() => link.ask('PING')));
  expect(replies.slice(1)).toMatchObject([{ reason: { code: 'GONE' } }, { value }, { value: '7' }]);
});

it.each(['HTTP/1.1 400 Bad Request\r\n', '*99999999999\r\n'])(
  'closes the link instead of treating %j as success',
  async (reply) => {
    const link = await linkReceiving(reply);
    await expect(link.ask('PING')).rejects.toThrow('not valid RESP');
    expect(link.closed).toBe(true);
  },
);
