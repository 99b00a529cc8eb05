// helios-policy: refunds for mail that was not sent, overrides of limits, and server pools.

import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import { LimitSteps } from '../../../src/client/limits/limit-steps.js';
import { policyFindings } from '../../../src/mail/diagnostics/mail-findings.js';
import { PolicyServer } from '../../../src/mail/policy/policy-server.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { type Attributes, PolicyClient } from '../../harness/policy-client.js';
import { ask } from '../../harness/resp-client.js';
import { policyConfigOf } from '../../harness/settings.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { type LogLine, recordingLogger } from './node.js';
import { emptyStore, IS_CLUSTER, removeStore, startStore, urlOf } from './store.js';

const ALGORITHMS = ['sliding-window', 'fixed-window', 'token-bucket'];
const QUOTA = '-limits=name=quota of=recipients by=user max=3 per=720h';
const servers: PolicyServer[] = [];
const log: LogLine[] = [];
let store: Daemon;
let sequence = 0;

beforeAll(async () => {
  store = await startStore();
});
afterAll(() => removeStore(store));
afterEach(async () => {
  await Promise.all(servers.splice(0).map((server) => server.stop()));
  log.length = 0;
  await emptyStore(store);
});

const storeFlags = (): string[] => [
  `-valkey-url=${urlOf(store)}`,
  `-store-cluster=${IS_CLUSTER}`,
  '-store-command-timeout=10s',
];

async function start(...flags: string[]): Promise<PolicyClient> {
  const serverFlags = [
    `-node-id=mx${servers.length}`,
    '-policy-listen=127.0.0.1:0',
    '-metrics-port=0',
  ];
  const server = new PolicyServer({
    config: policyConfigOf(...storeFlags(), ...serverFlags, ...flags),
    storeTls: { ca: undefined, cert: undefined, key: undefined, verify: true },
    clock: systemClock,
    log: recordingLogger(log),
  });
  servers.push(server);
  await server.start();
  return new PolicyClient(server.port);
}

function newMessage(more: Attributes = {}): Attributes {
  sequence += 1;
  return {
    instance: `1f2.65a0.1.${sequence}`,
    sasl_username: 'ann',
    policy_context: 'refund',
    ...more,
  };
}

/** Sends `count` RCPT requests. Resolves with the number that were allowed. */
async function sendRecipients(
  client: PolicyClient,
  mail: Attributes,
  count: number,
): Promise<number> {
  const replies = Array.from({ length: count }, (_, n) =>
    client.ask({ ...mail, recipient: `r${n}@far.test` }),
  );
  return (await Promise.all(replies)).filter((action) => action === 'DUNNO').length;
}

function endMessage(client: PolicyClient, mail: Attributes, accepted: number, size = 100) {
  return client.ask({ ...mail, protocol_state: 'END-OF-MESSAGE', recipient_count: accepted, size });
}

/** Consumes the remaining quota, up to 9 units, and returns how much was left. */
function drainQuota(more: Attributes = {}, port = servers.at(-1)!.port): Promise<number> {
  return sendRecipients(new PolicyClient(port), newMessage({ policy_context: '', ...more }), 9);
}

it('repeats a refusal to a flood, but not to a message that another instance has counted', async () => {
  const limit = '-limits=name=quota of=messages by=user max=1 per=720h';
  const counted = newMessage();
  expect(await (await start(limit)).ask(counted)).toBe('DUNNO');
  const flooder = await start(limit);
  const script = vi.spyOn(LimitSteps.prototype, 'run');
  onTestFinished(() => script.mockRestore());
  do {
    script.mockClear();
    expect(await flooder.ask(newMessage())).toMatch(/^450 /);
  } while (script.mock.calls.length > 0);
  const reconnected = new PolicyClient(servers.at(-1)!.port);
  expect(await reconnected.ask({ ...counted, recipient: 'second@far.test' })).toBe('DUNNO');
});

describe.skipIf(IS_CLUSTER)('with a restricted store user', () => {
  const COMMON_KEYS = [
    'helios:mail:policy:*',
    'helios:mail:{cluster}:limit-overrides',
    'helios:mail:{l}:step:*',
  ];
  const OWN_KEYS = ['quota:*', '_settled:*', '_counted:*'].map((key) => `elemta:ratelimit:${key}`);

  /** Returns the flag that logs in as this user. */
  async function allow(keys: readonly string[]): Promise<string> {
    const patterns = [...COMMON_KEYS, ...keys].map((key) => `~${key}`).join(' ');
    await ask(store.port, `ACL SETUSER policy on >pw resetkeys ${patterns} +@all -@admin`);
    return `-valkey-url=${urlOf(store).replace('//', '//policy:pw@')}`;
  }

  it('shares a quota although the ACL denies the markers', async () => {
    const user = await allow(OWN_KEYS.filter((key) => !key.includes('_counted')));
    await sendRecipients(await start(user, QUOTA), newMessage(), 1);
    await start(user, QUOTA);
    expect(await drainQuota()).toBe(2);
  });

  it('reports a denied counter as such, until the ACL allows it', async () => {
    await start(await allow([]), QUOTA);
    const client = new Redis(store.port);
    onTestFinished(() => client.disconnect());
    const findings = () => policyFindings(new RedisJobStore(client), 'helios:mail:');
    await drainQuota();
    expect(JSON.stringify(log)).toContain('ACL denies rate limits');
    expect(JSON.stringify(log)).not.toContain('unavailable');
    await eventually('doctor names it', async () =>
      (await findings()).some(({ what }) => what.includes('NOPERM')),
    );
    await allow(OWN_KEYS);
    expect(await drainQuota()).toBe(3);
    await eventually('the finding ends', async () => (await findings()).length === 0);
  });
});

describe('a recipient limit', () => {
  const atStage = (client: PolicyClient, mail: Attributes, stage: string, count: number) =>
    client.ask({ ...mail, protocol_state: stage, recipient: '', recipient_count: count });

  it.each(
    ALGORITHMS.flatMap((algorithm) =>
      ['DATA', 'END-OF-MESSAGE', 'DATA END-OF-MESSAGE', 'RCPT DATA END-OF-MESSAGE'].map(
        (stages) => [algorithm, stages],
      ),
    ),
  )('with a %s counts once at %s, each on another instance', async (algorithm, stages) => {
    const mail = newMessage();
    for (const stage of stages.split(' ')) {
      const client = await start(`${QUOTA} algorithm=${algorithm}`);
      if (stage === 'RCPT') await sendRecipients(client, mail, 2);
      else expect(await atStage(client, mail, stage, 2)).toBe('DUNNO');
    }
    expect(await drainQuota()).toBe(1);
  });

  it('refuses a message again if its client repeats DATA', async () => {
    const client = await start(QUOTA);
    const mail = newMessage();
    await sendRecipients(client, newMessage({ policy_context: '' }), 2);
    for (const each of [client, client, await start(QUOTA)])
      expect(await atStage(each, mail, 'DATA', 2)).toMatch(/^450 /);
  });

  it('charges nothing for a message that it refuses at DATA', async () => {
    const client = await start(`${QUOTA}, name=mail of=messages by=user max=2 per=1h`);
    const send = (count: number) =>
      atStage(client, newMessage({ policy_context: '' }), 'DATA', count);
    expect([await send(2), await send(2), await send(1)]).toEqual([
      'DUNNO',
      expect.stringMatching(/^450 /),
      'DUNNO',
    ]);
  });

  it.each(ALGORITHMS)(
    'with a %s refunds a message that is abandoned after DATA',
    async (algorithm) => {
      const client = await start(`${QUOTA} algorithm=${algorithm}`);
      await atStage(client, newMessage(), 'DATA', 3);
      expect(await atStage(client, newMessage(), 'DATA', 2)).toBe('DUNNO');
      expect(await drainQuota()).toBe(1);
    },
  );
});

describe('a quota refund', () => {
  it.each(ALGORITHMS)(
    'credits a %s limit only for the recipients of abandoned messages',
    async (algorithm) => {
      const client = await start(`${QUOTA} algorithm=${algorithm}`);
      const sent = newMessage();
      await sendRecipients(client, sent, 1);
      expect(await endMessage(client, sent, 1)).toBe('DUNNO');
      for (let round = 0; round < 3; round += 1)
        expect(await sendRecipients(client, newMessage(), 4)).toBe(2);
    },
  );

  it('is given only once Postfix is known to report END-OF-MESSAGE', async () => {
    const client = await start(QUOTA);
    const plain = (user: string) => newMessage({ policy_context: '', sasl_username: user });
    expect(await sendRecipients(client, plain('ann'), 4)).toBe(3);
    expect(await sendRecipients(client, plain('ann'), 4)).toBe(0);
    const sent = plain('bob');
    await sendRecipients(client, sent, 1);
    await endMessage(client, sent, 1);
    expect(await sendRecipients(client, plain('bob'), 4)).toBe(2);
    expect(await sendRecipients(client, plain('bob'), 4)).toBe(2);
  });

  it('is not given after a mere disconnect, or for a message of another smtpd process', async () => {
    const client = await start(QUOTA);
    await sendRecipients(client, newMessage(), 1);
    await sendRecipients(client, newMessage({ instance: '999.65a0.1.0' }), 1);
    client.end();
    await client.raw('');
    expect(await drainQuota()).toBe(1);
  });

  it('is given after a rejection and a disconnect, and cancels the reservation', async () => {
    const client = await start(QUOTA);
    const other = await start(QUOTA);
    const abandoned = newMessage();
    await sendRecipients(client, abandoned, 4);
    client.end();
    await eventually(
      'the quota is refunded',
      async () => (await sendRecipients(other, newMessage(), 3)) === 3,
    );
    expect(await endMessage(other, abandoned, 3)).toMatch(/^450 4\.7\.1 The reservation/);
  });

  it('is given once if two servers have seen the message', async () => {
    const flag = `${QUOTA} algorithm=fixed-window, name=w of=recipients by=user max=99 per=1h`;
    const both = [await start(flag), await start(flag)];
    await sendRecipients(both[0]!, newMessage({ policy_context: '' }), 2);
    const abandoned = newMessage();
    for (const client of both) expect(await sendRecipients(client, abandoned, 1)).toBe(1);
    for (const client of both)
      await sendRecipients(client, newMessage({ sasl_username: 'bob' }), 1);
    expect(await drainQuota()).toBe(1);
  });

  it('is not given if another server has seen the end of data', async () => {
    const client = await start(QUOTA);
    const sent = newMessage();
    await sendRecipients(client, sent, 2);
    expect(await endMessage(await start(QUOTA), sent, 2)).toBe('DUNNO');
    expect(await sendRecipients(client, newMessage(), 3)).toBe(1);
  });

  it('never lifts a lockout', async () => {
    const client = await start(`${QUOTA} lockout=1h`);
    expect(await sendRecipients(client, newMessage(), 4)).toBe(3);
    expect(await sendRecipients(client, newMessage(), 1)).toBe(0);
  });

  it('covers an oversized message and recipients that Postfix has rejected', async () => {
    const client = await start(`${QUOTA}, name=size of=bytes by=user max=1kb per=1h`);
    const large = newMessage();
    await sendRecipients(client, large, 3);
    expect(await endMessage(client, large, 3, 5_000)).toMatch(/^552 /);
    const partial = newMessage();
    expect(await sendRecipients(client, partial, 3)).toBe(3);
    expect(await endMessage(client, partial, 1)).toBe('DUNNO');
    expect(await drainQuota()).toBe(2);
  });
});

describe('a rate limit override', () => {
  const smtp = (line: string) => at(store, 'smtp', ...line.split(' '));
  const untilLoaded = (wanted: number) =>
    eventually(
      'the overrides are loaded',
      () => log.findLast(({ event }) => event === 'Limit overrides loaded')?.count === wanted,
    );

  it.each([
    ['user', 'sasl_username', '@Ours.test Ann@ours.test', 'bob@ours.test ANN@ours.test eve'],
    ['client', 'client_address', '10.0.0.0/8 10.1.2.3', '10.9.9.9 ::ffff:10.1.2.3 2001:db8::1'],
    [
      'client',
      'client_address',
      '2001:DB8::/32 [2001:db8:7::]/48',
      '2001:db8::1 2001:db8:7::1 10.0.0.1',
    ],
    ['sender-domain', 'sender', '.a.test bü.a.test', 'x@eu.a.test x@BÜ.a.test x@a.test'],
  ])(
    'for a limit by %s matches the attribute %s against the most specific of %s',
    async (by, attribute, targets, callers) => {
      const flag = QUOTA.replace('by=user', `by=${by}`);
      await start(flag);
      const [wide, narrow] = targets.split(' ');
      await smtp(`set-limit quota ${wide} 1 --per 1h`);
      await smtp(`set-limit quota ${narrow} unlimited`);
      await start(flag);
      const left = callers.split(' ').map((caller) => drainQuota({ [attribute]: caller }));
      expect(await Promise.all(left)).toEqual([1, 9, 3]);
      for (const target of [wide, narrow]) await smtp(`unset-limit quota ${target}`);
      expect((await smtp('overrides')).out).toBe('There are no overrides.');
    },
  );

  it.each([
    ['sliding-window', 2],
    ['token-bucket', 5],
  ])('raises an exhausted %s limit without a restart', async (algorithm, expected) => {
    await start(`${QUOTA} algorithm=${algorithm}`);
    expect(await drainQuota()).toBe(3);
    await smtp('set-limit quota ann 5');
    expect((await smtp('overrides')).out).toMatch(/^quota +ann +5/m);
    await untilLoaded(1);
    expect(await drainQuota()).toBe(expected);
    await smtp('set-limit quota bob 1');
    await untilLoaded(2);
    await smtp('unset-limit quota bob');
    await untilLoaded(1);
    expect(await drainQuota({ sasl_username: 'bob' })).toBe(3);
  });

  it('is rejected if it is invalid for its limit', async () => {
    await start(QUOTA.replace('by=user', 'by=client'));
    expect((await smtp('set-limit qouta ::1 5')).error).toContain('expected quota');
    expect((await smtp('set-limit quota ann 5')).error).toContain('counts by client');
    expect((await smtp('set-limit quota ::1 5mb')).error).toContain('max: ');
    expect((await smtp('set-limit quota ::1 5 --burst 2')).error).toContain('token bucket');
    expect((await smtp('unset-limit quota ::1')).error).toContain('no override');
  });
});

describe('the greylist', () => {
  const passes = async (client: PolicyClient, address: string, more: Attributes = {}) =>
    (await client.ask({ client_address: address, client_name: 'unknown', ...more })) === 'DUNNO';
  const untilDelayIsOver = (client: PolicyClient) =>
    eventually('a later attempt passes', () => passes(client, '10.99.0.1'));

  it('matches a retry by domain, but never by a public suffix', async () => {
    const client = await start('-smtp-greylist=1s');
    const pairs = [
      ['a.eu.example.co.uk', 'B.us.Example.co.uk'],
      ['one.co.uk', 'other.co.uk'],
      ['ec2-1.compute-1.amazonaws.com', 'ec2-2.compute-1.amazonaws.com'],
      ['unknown', 'unknown'],
    ] as const;
    const attempt = (nth: 0 | 1) =>
      Promise.all(
        pairs.map((names, n) =>
          passes(client, `10.${nth}.${n}.1`, {
            client_name: names[nth],
            sender: `prvs=012${nth}abcdef=joe@far.test`,
          }),
        ),
      );
    expect(await attempt(0)).not.toContain(true);
    await untilDelayIsOver(client);
    expect(await attempt(1)).toEqual([true, false, false, false]);
  });
});
