// Requests from node to node, and the addresses behind a name.

import { getServers, setServers } from 'node:dns/promises';
import { expect, it } from 'vitest';
import { listenHttp } from '../../../src/platform/http.js';
import { askHttp, placesOf } from '../../../src/platform/http-client.js';
import { DnsServer } from '../../harness/dns-server.js';

it('the name of a service stands for all places in its SRV records', async () => {
  const service = '_http._tcp.helios.example';
  const dns = await DnsServer.start({
    [service]: {
      srv: [
        [8443, 'a.example'],
        [8444, 'b.example'],
      ],
    },
  });
  const before = getServers();
  setServers([dns.address]);
  try {
    const places = (await placesOf(service, 0)).map(({ host, port }) => `${host}:${port}`);
    expect(places.sort()).toEqual(['a.example:8443', 'b.example:8444']);
  } finally {
    setServers(before);
    dns.close();
  }
});

it('sends JSON and returns the reply', async () => {
  const listener = await listenHttp({ host: '127.0.0.1', port: 0 }, async (request) => {
    const text = (await request.body(1000)).toString();
    return { status: 409, body: `${request.method} ${request.path} ${text}` };
  });
  const { port } = listener;
  const [place] = await placesOf('127.0.0.1', port);
  const what = { method: 'POST', path: '/x', body: '{"a":1}' } as const;
  const call = { ...place!, ...what, headers: {}, tls: null, timeoutMs: 5000 };
  expect(await askHttp(call)).toEqual({
    status: 409,
    type: '',
    text: 'POST /x {"a":1}',
    proof: '',
  });
  await listener.close();
  await expect(askHttp(call)).rejects.toThrow('ECONNREFUSED');
});
