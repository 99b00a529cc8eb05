// Joining over HTTP resists eavesdropping and tampering. A relay between the new node and a
// member's HTTP API records the traffic and can modify it.

import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { systemEntropy } from '../../../../../src/platform/crypto/entropy.js';
import { PasswordKeys, proofOfRequest } from '../../../../../src/platform/crypto/password-proof.js';
import {
  type HttpListener,
  type HttpResponse,
  listenHttp,
} from '../../../../../src/platform/http/http.js';
import { SeedNode } from '../../../../../src/store/member/boot/seed-node.js';
import { atlasSettings } from '../../../../../src/store/settings/atlas-settings.js';
import { configOf } from '../../../../harness/settings.js';
import { startGateway, type TestGateway } from '../../../gateway/test-gateway.js';

const PASSWORD = 'correct-horse';
const JOIN = '/v1/cluster/join';
const NODE = JSON.stringify({ node_id: 'node-9', raft_addr: '10.0.0.9:7000' });

interface Exchange {
  readonly path: string;
  readonly init: { method: string; body?: string; headers: Record<string, string> };
  readonly answer: string;
  readonly proof: string;
}

const keys = new PasswordKeys();
const exchanges: Exchange[] = [];
let member: TestGateway;
let relay: HttpListener;
/** Hooks that tamper with requests, and with all responses except the challenge. */
let changeRequest: (body: string) => string;
let changeAnswer: (response: HttpResponse) => HttpResponse;

beforeAll(async () => {
  member = await startGateway();
  member.server.settings.apply([{ row: atlasSettings.requirepass, value: PASSWORD }]);
  relay = await listenHttp({ host: '127.0.0.1', port: 0 }, async (request) => {
    const { method, path } = request;
    const text = changeRequest((await request.body(10_000)).toString());
    const authorization = request.header('authorization');
    const headers = authorization === undefined ? {} : { authorization };
    const init = { method, headers, ...(text === '' ? {} : { body: text }) };
    const reply = await fetch(member.url + path, init);
    const answer = await reply.text();
    const proof = reply.headers.get('authentication-info') ?? '';
    exchanges.push({ path, init, answer, proof });
    const headersBack = { 'authentication-info': proof };
    const response = { status: reply.status, headers: headersBack, body: answer };
    return path.endsWith('challenge') ? response : changeAnswer(response);
  });
});
beforeEach(() => {
  exchanges.length = 0;
  changeRequest = (body) => body;
  changeAnswer = (response) => response;
});
afterAll(() => Promise.all([relay.close(), member.close()]));

function seed(password = PASSWORD, known = keys): SeedNode {
  const place = { host: '127.0.0.1', port: relay.port, name: '127.0.0.1' };
  return new SeedNode(place, configOf(`-requirepass=${password}`), systemEntropy, known);
}

const members = (): Promise<string> => seed().ask('GET', '/v1/cluster/members', '');

it('joins without revealing the password, and the exchange cannot be replayed', async () => {
  expect(JSON.parse(await members())).toMatchObject([{ key: 'key-1' }, { key: 'key-2' }]);
  expect(await seed().ask('POST', JOIN, NODE)).toContain('joined');
  const asked = [['addpeer', 'node-9', '10.0.0.9:7000']];
  expect(member.group.asked).toEqual(asked);
  const encoded = Buffer.from(`default:${PASSWORD}`).toString('base64');
  for (const secret of [PASSWORD, encoded]) expect(JSON.stringify(exchanges)).not.toContain(secret);
  const { path, init } = exchanges.at(-1)!;
  expect((await fetch(member.url + path, init)).status).toBe(401);
  expect(member.group.asked).toEqual(asked);
});

it('a join is rejected if its request is tampered with', async () => {
  const before = member.group.asked.length;
  changeRequest = (body) => body.replace('10.0.0.9', '10.0.0.66');
  await expect(seed().ask('POST', JOIN, NODE)).rejects.toThrow('401');
  expect(member.group.asked).toHaveLength(before);
});

it('does not sign a request that a fake seed embeds in the challenge', () => {
  const asked = { nonce: 'n\nGET\n/api/v1/kv/a\n.', method: 'GET', path: '/', body: '' };
  const wanted = { nonce: 'n', method: 'GET', path: '/api/v1/kv/a', body: '.\nGET\n/\n' };
  expect(proofOfRequest('key', asked)).not.toBe(proofOfRequest('key', wanted));
});

it('rejects a reply that is not authenticated by the password', async () => {
  await members();
  const { answer, proof } = exchanges.at(-1)!;
  const headers = { 'authentication-info': proof };
  const changed = answer.replace('key-1', 'key-6');
  const answers: Partial<HttpResponse>[] = [{ headers: {} }, { headers, body: answer }];
  for (const wrong of [...answers, { body: changed }]) {
    changeAnswer = (response) => ({ ...response, ...wrong });
    await expect(members()).rejects.toThrow('the node that answers does not know the password');
  }
});

it('a node with the wrong password cannot join', async () => {
  const other = seed('wrong', new PasswordKeys());
  await expect(other.ask('POST', JOIN, NODE)).rejects.toThrow('401');
});
