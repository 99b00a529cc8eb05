// Callers that lose access during a long poll, an upload or a stream.

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ROLE_ACL_RULES } from '../../../../src/gateway/access/roles.js';
import { eventually } from '../../../harness/waiting.js';
import { PASSWORD, startGateway, type TestGateway } from '../test-gateway.js';

const QUEUE = '/v1/queues/mail';

let gateway: TestGateway;
let token: { authorization: string };
beforeEach(async () => {
  gateway = await startGateway();
  gateway.user('ann', ...ROLE_ACL_RULES.admin);
  const login = { username: 'ann', password: PASSWORD };
  const { body } = await gateway.call('POST', '/api/v1/auth/login', login);
  token = { authorization: `Bearer ${body.token}` };
});
afterEach(() => gateway.close());

const setRules = (...rules: string[]): unknown => gateway.group.machine.users.set('ann', rules, 7);

const CHANGES: readonly (readonly [string, number, () => unknown])[] = [
  ['is deleted', 401, () => gateway.group.machine.users.delete(['ann'], 7)],
  ['is disabled', 401, () => setRules('off')],
  ['gets a new password', 401, () => setRules(`#${'0'.repeat(64)}`)],
  [
    'loses access to the command',
    403,
    () => setRules('resetkeys', '-@all', ...ROLE_ACL_RULES.readonly),
  ],
  ['loses access to the queue', 403, () => setRules('resetkeys', '~helios:jobs:{other}:*')],
  ['logs out', 401, () => gateway.call('POST', '/api/v1/auth/logout', undefined, token)],
];

describe('a long-polling worker', () => {
  const startLongPoll = async (): Promise<{ readonly answer: Promise<{ status: number }> }> => {
    const answer = gateway.call('POST', `${QUEUE}/lease`, { wait_ms: 60_000 }, token);
    await eventually('the worker is waiting', () => gateway.server.waits.keys > 0);
    return { answer };
  };

  it.each(CHANGES)('is refused immediately when its user %s', async (_what, status, change) => {
    const { answer } = await startLongPoll();
    await change();
    expect((await answer).status).toBe(status);
  });

  it('releases a job that was leased just as its user was deleted', async () => {
    const { answer } = await startLongPoll();
    const { group } = gateway;
    const { keyspace, time, users } = group.machine;
    const { onBatch } = group;
    group.onBatch = () => {
      if (keyspace.database(0).has('helios:jobs:{mail}:tokens', time)) users.delete(['ann'], 7);
      onBatch();
    };
    await gateway.call('POST', `${QUEUE}/enqueue`, { payload: 1 });
    expect((await answer).status).toBe(401);
    const { ready, totals } = (await gateway.call('GET', `${QUEUE}/stats`)).body;
    expect([ready, totals]).toEqual([1, expect.objectContaining({ leased: 1, nacked: 0 })]);
  });
});

it.each(CHANGES.slice(0, 4))(
  'refuses a request if its user %s during the upload',
  async (...each) => {
    const [, status, change] = each;
    const sent = request(`${gateway.url}${QUEUE}/enqueue`, { method: 'POST', headers: token });
    const answer = once(sent, 'response') as Promise<[IncomingMessage]>;
    sent.write('{"payload":');
    // This round trip gives the server time to authenticate the partial request.
    await gateway.call('GET', `${QUEUE}/stats`, undefined, token);
    await change();
    sent.end('1}');
    const [{ statusCode }] = await answer;
    expect(statusCode).toBe(status);
    expect((await gateway.call('GET', `${QUEUE}/stats`)).body.ready).toBe(0);
  },
);

describe('an event stream', () => {
  /** Opens a stream, and accumulates its output in `text`. */
  const open = async (headers = {}): Promise<{ text: string; ended: boolean }> => {
    const stream = { text: '', ended: false };
    const { body } = await fetch(`${gateway.url}/v1/events`, { headers });
    void (async () => {
      for await (const bytes of body!) stream.text += Buffer.from(bytes).toString();
      stream.ended = true;
    })();
    await eventually('the stream has started', () => stream.text !== '');
    return stream;
  };

  it('omits audit entries once its user loses access to them', async () => {
    const ann = await open(token);
    const admin = await open();
    const actions = ({ text }: typeof ann): number => text.split('event: action').length - 1;
    const act = async (count: number): Promise<void> => {
      await gateway.call('POST', '/admin/config/reload', {});
      await eventually('the admin receives the action', () => actions(admin) === count);
    };
    await act(1);
    await eventually('ann receives the action', () => actions(ann) === 1);
    setRules('-acl');
    await act(2);
    expect([actions(ann), ann.ended]).toEqual([1, false]);
  });

  it.each(CHANGES.slice(0, 3))('closes when its user %s', async (_what, _status, change) => {
    const stream = await open(token);
    await change();
    await eventually('the stream closes', () => stream.ended);
  });
});
