// Requests that wait or stream while the rights of their sender end.

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { RULES } from '../../../../src/gateway/access/roles.js';
import { eventually } from '../../../harness/waiting.js';
import { PASSWORD, startGateway, type TestGateway } from '../test-gateway.js';

const QUEUE = '/v1/queues/mail';

let gateway: TestGateway;
let token: { authorization: string };
beforeEach(async () => {
  gateway = await startGateway();
  gateway.user('ann', ...RULES.admin);
  const login = { username: 'ann', password: PASSWORD };
  const { body } = await gateway.call('POST', '/api/v1/auth/login', login);
  token = { authorization: `Bearer ${body.token}` };
});
afterEach(() => gateway.close());

const set = (...rules: string[]): unknown => gateway.group.machine.users.set('ann', rules, 7);

const CHANGES: readonly (readonly [string, number, () => unknown])[] = [
  ['is deleted', 401, () => gateway.group.machine.users.delete(['ann'], 7)],
  ['is switched off', 401, () => set('off')],
  ['gets another password', 401, () => set(`#${'0'.repeat(64)}`)],
  ['loses the command', 403, () => set('resetkeys', '-@all', ...RULES.readonly)],
  ['loses the queue', 403, () => set('resetkeys', '~helios:jobs:{other}:*')],
  ['logs out', 401, () => gateway.call('POST', '/api/v1/auth/logout', undefined, token)],
];

describe('a worker that waits for jobs', () => {
  const waits = async (): Promise<{ readonly answer: Promise<{ status: number }> }> => {
    const answer = gateway.call('POST', `${QUEUE}/lease`, { wait_ms: 60_000 }, token);
    await eventually('it waits', () => gateway.server.waits.keys > 0);
    return { answer };
  };

  it.each(CHANGES)('gets an answer at once when its user %s', async (_what, status, change) => {
    const { answer } = await waits();
    await change();
    expect((await answer).status).toBe(status);
  });

  it('gives back a job that it has leased while its user was deleted', async () => {
    const { answer } = await waits();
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
  'a body that is complete after its user %s does nothing',
  async (...each) => {
    const [, status, change] = each;
    const sent = request(`${gateway.url}${QUEUE}/enqueue`, { method: 'POST', headers: token });
    const answer = once(sent, 'response') as Promise<[IncomingMessage]>;
    sent.write('{"payload":');
    // The request was identified when the server waits for the rest.
    await gateway.call('GET', `${QUEUE}/stats`, undefined, token);
    await change();
    sent.end('1}');
    const [{ statusCode }] = await answer;
    expect(statusCode).toBe(status);
    expect((await gateway.call('GET', `${QUEUE}/stats`)).body.ready).toBe(0);
  },
);

describe('a stream of events', () => {
  /** Its text grows until it ends. */
  const open = async (headers = {}): Promise<{ text: string; ended: boolean }> => {
    const stream = { text: '', ended: false };
    const { body } = await fetch(`${gateway.url}/v1/events`, { headers });
    void (async () => {
      for await (const bytes of body!) stream.text += Buffer.from(bytes).toString();
      stream.ended = true;
    })();
    await eventually('it has begun', () => stream.text !== '');
    return stream;
  };

  it('has no more of the audit log once its user may not read it', async () => {
    const ann = await open(token);
    const admin = await open();
    const actions = ({ text }: typeof ann): number => text.split('event: action').length - 1;
    const act = async (count: number): Promise<void> => {
      await gateway.call('POST', '/admin/config/reload', {});
      await eventually('the action is told', () => actions(admin) === count);
    };
    await act(1);
    await eventually('to both', () => actions(ann) === 1);
    set('-acl');
    await act(2);
    expect([actions(ann), ann.ended]).toEqual([1, false]);
  });

  it.each(CHANGES.slice(0, 3))('ends when its user %s', async (_what, _status, change) => {
    const stream = await open(token);
    await change();
    await eventually('it ends', () => stream.ended);
  });
});
