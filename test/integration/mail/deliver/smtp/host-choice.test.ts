// Which of a domain's servers gets a message, with real DNS and servers at several addresses.

import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { MxLookup } from '../../../../../src/mail/deliver/dns/mx-lookup.js';
import { NO_TLS_REQUIREMENT } from '../../../../../src/mail/deliver/dns/published-tls.js';
import type { SendError } from '../../../../../src/mail/deliver/replies/send-error.js';
import { Routing } from '../../../../../src/mail/deliver/routing/routing.js';
import { refusedBy } from '../../../../../src/mail/deliver/smtp/answers.js';
import { Channel } from '../../../../../src/mail/deliver/smtp/channel.js';
import { NextHops } from '../../../../../src/mail/deliver/smtp/next-hop.js';
import { phaseTimeouts } from '../../../../../src/mail/deliver/smtp/phase-limits.js';
import { systemMailPlatform } from '../../../../../src/mail/platform/mail-platform.js';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import { DnsServer } from '../../../../harness/dns-server.js';
import { freePort } from '../../../../harness/ports.js';
import { mailConfigOf } from '../../../../harness/settings.js';
import { HAS_LOOPBACK_NETWORK } from '../../../../harness/system-features.js';

const MAIN = '127.0.0.2';
const BACKUP = '127.0.0.3';
const MOVED = '127.0.0.4';
const LATER = '451 4.7.1 greylisted';
const DENIED = '554 5.7.1 relay access denied';
const ROUTING = new Routing(mailConfigOf(''));

let dns: DnsServer;
let port: number;
let hops: NextHops;
let channel: Channel;
let skippedMs: number;
let cleanups: (() => unknown)[];

beforeEach(async () => {
  port = await freePort();
  dns = await DnsServer.start({
    'x.test': {
      mx: [
        [10, 'main.test'],
        [20, 'backup.test'],
      ],
    },
    'main.test': { addresses: [MAIN] },
    'backup.test': { addresses: [BACKUP] },
  });
  skippedMs = 0;
  const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + skippedMs };
  const platform = { ...systemMailPlatform, clock };
  let seed = 1;
  const random = (): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
  const own = { ownNames: () => ['us.test'], ownPort: () => 0 };
  const lookup = { ...own, dns: [dns.address], timeoutMs: 5_000, port, random };
  hops = new NextHops(
    {
      verify: true,
      ca: undefined,
      name: 'us.test',
      limits: phaseTimeouts(10_000),
      clientCertificate: null,
      tlsFallback: false,
    },
    {
      servers: new MxLookup(lookup, platform),
      published: { demandOf: async () => NO_TLS_REQUIREMENT },
      platform,
      tokens: { get: async () => '', discard() {} },
      log: silentLogger,
    },
  );
  channel = new Channel();
  cleanups = [() => dns.close(), () => hops.end()];
});

afterEach(() => {
  for (const cleanup of cleanups) cleanup();
});

/** `replies` is keyed by verb ('' is the greeting), and may be changed later. */
async function serve(address: string, replies: Record<string, string> = {}, places = Infinity) {
  const host = { replies, connections: 0, turnedAway: 0 };
  const open = new Set<Socket>();
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    if (open.size >= places) {
      host.turnedAway += 1;
      socket.end('421 4.7.0 too many connections from your address\r\n');
      return;
    }
    host.connections += 1;
    open.add(socket);
    let isInData = false;
    const answer = (verb: string): void => {
      if (isInData && verb !== '.') return;
      const reply = host.replies[verb] ?? { '': '220 hi', DATA: '354 go' }[verb] ?? '250 ok';
      isInData = reply.startsWith('354');
      if (verb === 'QUIT') open.delete(socket);
      socket.write(`${reply}\r\n`);
    };
    createInterface(socket)
      .on('line', (line) => answer(line.split(' ')[0] || 'empty'))
      .on('error', () => undefined);
    answer('');
  });
  await once(server.listen(port, address), 'listening');
  cleanups.push(() => [server.close(), ...[...open].map((socket) => socket.destroy())]);
  return host;
}

/** Resolves with the address of the server that accepted the message, or with the refusal. */
async function send({ domain = 'x.test', via = channel, attempt = 1 } = {}): Promise<string> {
  const to = `ann@${domain}`;
  const message = {
    from: 'me@us.test',
    to: [to],
    eightBit: false,
    hasUtf8Header: false,
    sizeBytes: 20,
    dsn: {},
    attempt,
    async *body() {
      yield Buffer.from('Subject: x\r\n\r\nhello\r\n');
    },
    onEnd() {},
  };
  const { refused, server } = await hops
    .send(ROUTING.destinationOf(to), message, via)
    .catch((error: SendError) => refusedBy([to], error));
  return refused[0] ? `${refused[0].is}: ${refused[0].reason}` : /\[(.+)\]/.exec(server)![1]!;
}

describe.skipIf(!HAS_LOOPBACK_NETWORK)('host selection', () => {
  describe.each(['MAIL', 'RCPT', 'DATA', '.'])('a second server that rejects at %s', (verb) => {
    it.each(['', 'EHLO', 'MAIL', 'RCPT', 'DATA', '.'])('yields to a 4xx at "%s"', async (first) => {
      await serve(MAIN, { [first]: LATER });
      await serve(BACKUP, { [verb]: DENIED });
      expect(await send()).toMatch(/^(?:deferred|unanswered): .*greylisted$/);
    });

    it('bounces the message if the first is down', async () => {
      await serve(BACKUP, { [verb]: DENIED });
      expect(await send()).toBe(`rejected: ${DENIED}`);
    });
  });

  it('a deferral outweighs a rejection at another address of the same host', async () => {
    dns.zones['main.test'] = { addresses: [MAIN, MOVED] };
    const main = await serve(MAIN, { RCPT: LATER });
    await serve(MOVED, { RCPT: DENIED });
    for (let count = 0; count < 8; count += 1) {
      const before = main.connections;
      const result = await send({ domain: 'main.test', via: new Channel() });
      expect(result).toBe(main.connections > before ? `deferred: ${LATER}` : `rejected: ${DENIED}`);
    }
    expect(main.connections).toBeGreaterThan(0);
  });

  it('a deferral on a reused connection yields only to the same server', async () => {
    const main = await serve(MAIN);
    await serve(BACKUP, { RCPT: DENIED });
    await send();
    main.replies = { MAIL: LATER, '': '554 closed' };
    expect(await send()).toBe(`deferred: ${LATER}`);
    main.replies = {};
    await send();
    const { connections } = main;
    main.replies = {
      get RCPT() {
        return main.connections === connections ? '452 4.5.3 too many messages' : DENIED;
      },
    };
    expect(await send()).toBe(`rejected: ${DENIED}`);
  });

  it('mail returns to the preferred host right after a deferral', async () => {
    const main = await serve(MAIN, { RCPT: LATER });
    await serve(BACKUP);
    expect(await send()).toBe(BACKUP);
    main.replies = {};
    expect(await send()).toBe(MAIN);
  });

  it('a connection to the backup is reused for a while if the preferred host is down', async () => {
    const backup = await serve(BACKUP);
    expect([await send(), await send(), backup.connections]).toEqual([BACKUP, BACKUP, 1]);
    await serve(MAIN);
    skippedMs += 300_000;
    expect(await send()).toBe(MAIN);
  });

  it('a connection costs one DNS query per TTL, and outlasts a DNS failure', async () => {
    const main = await serve(MAIN);
    dns.zones['main.test'] = { addresses: [MAIN], ttl: 30 };
    // The scheduler makes this lookup for each message.
    await hops.servers.namesOf(ROUTING.destinationOf('ann@x.test'));
    await send();
    dns.asked.length = 0;
    for (const ms of [0, 10_000, 21_000, 0]) {
      skippedMs += ms;
      await send();
    }
    expect(dns.asked).toEqual(['main.test A']);
    dns.zones['main.test'] = { fails: true };
    skippedMs += 31_000;
    expect([await send(), main.connections]).toEqual([MAIN, 1]);
  });

  it('mail follows a host to its new address once the TTL has expired', async () => {
    await Promise.all([serve(MAIN), serve(MOVED)]);
    expect(await send()).toBe(MAIN);
    dns.zones['main.test'] = { addresses: [MOVED] };
    skippedMs += 5_000;
    expect(await send()).toBe(MOVED);
  });

  it.each([
    ['removed', []],
    ['demoted', [[30, 'main.test'] as const]],
  ])('mail leaves an MX host that was %s', async (_, rest) => {
    await Promise.all([serve(MAIN), serve(BACKUP)]);
    expect([await send(), await send()]).toEqual([MAIN, MAIN]);
    dns.zones['x.test'] = { mx: [[20, 'backup.test'], ...rest] };
    skippedMs += 60_000;
    expect(await send()).toBe(BACKUP);
  });

  it('successive attempts reach the last of many addresses', async () => {
    const addresses = Array.from({ length: 8 }, (_, at) => `127.0.0.${10 + at}`);
    dns.zones['main.test'] = { addresses };
    await serve(addresses.at(-1)!);
    const results = [];
    for (let attempt = 1; attempt <= 8; attempt += 1) results.push(await send({ attempt }));
    expect(results).toContain(addresses.at(-1));
  });

  it('every second attempt goes on to IPv6 after a deferral over IPv4', async () => {
    // Listening at the IPv4 address that it maps needs no IPv6 interface.
    const mapped = '::ffff:7f00:4';
    dns.zones['main.test'] = { addresses: [MAIN, mapped] };
    await Promise.all([serve(MAIN, { RCPT: LATER }), serve(BACKUP, { RCPT: LATER }), serve(MOVED)]);
    expect(await send()).toBe(`deferred: ${LATER}`);
    expect(await send({ attempt: 2 })).toMatch(/^::ffff:/);
  });

  describe('a server with many names and a connection limit', () => {
    const domains = Array.from({ length: 8 }, (_, at) => `shop${at}.test`);
    const sendTo = (domain: string) => send({ domain, via: new Channel() });
    beforeEach(() => {
      for (const domain of domains) dns.zones[domain] = { addresses: [MAIN] };
    });

    it('is not filled with idle connections, and gets a new one for each name', async () => {
      const host = await serve(MAIN, {}, 2);
      for (const domain of domains) expect(await sendTo(domain)).toBe(MAIN);
      expect(host).toMatchObject({ connections: domains.length, turnedAway: 0 });
    });

    it('gets mail for all names that is sent at once', async () => {
      await serve(MAIN, {}, 2);
      expect(await Promise.all(domains.map(sendTo))).toEqual(domains.map(() => MAIN));
    });

    it('keeps idle connections of the same name, and of other servers', async () => {
      const [main] = await Promise.all([serve(MAIN), serve(BACKUP)]);
      await send();
      await sendTo('main.test');
      await sendTo('backup.test');
      await send();
      expect(main.connections).toBe(2);
    });

    it('leaves a limit that one name has filled to the scheduler', async () => {
      await serve(MAIN, {}, 1);
      await sendTo('main.test');
      expect(await sendTo('main.test')).toMatch(/^unanswered: .*too many connections/);
    });
  });
});
