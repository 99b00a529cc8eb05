// Which queued mail gets a signature at delivery.

import { generateKeyPairSync } from 'node:crypto';
import { expect, it } from 'vitest';
import type { Job } from '../../../../src/client/jobs/job.js';
import { SenderRules } from '../../../../src/mail/access/sender-rules.js';
import { signedBody } from '../../../../src/mail/deliver/resigning.js';
import { DkimKeys, type StoredDkimKeys } from '../../../../src/mail/message/dkim.js';
import type { AgentField } from '../../../../src/mail/message/header-editor.js';
import { systemHashing } from '../../../../src/mail/platform/hashing.js';
import type { MailPayload } from '../../../../src/mail/queue/queue.js';

const { privateKey } = generateKeyPairSync('ed25519');
const HEAD = 'From: ann@a.test\r\n\r\nHello\r\n';
const TAIL = 'A second part\r\n';

function keysOf(domain: string | null, stored: StoredDkimKeys | null = null): DkimKeys {
  const keys = domain === null ? [] : [{ domain, selector: 'mail', privateKey }];
  return new DkimKeys(keys, systemHashing, stored);
}

async function signatureBy(domain: string, head = HEAD): Promise<string> {
  return (await keysOf(domain).sign(Buffer.from(head + TAIL), [domain]))!;
}

async function delivered(dkim: DkimKeys, signature?: string, head = HEAD): Promise<string> {
  const rules = new SenderRules([{ user: 'ann', sender: 'ann@a.test' }], []);
  const queue = {
    async *body({ payload }: Job) {
      yield Buffer.from(((payload as MailPayload).facts.signature ?? '') + head);
      yield Buffer.from(TAIL);
    },
  };
  const allowsAgents = (user: string, fields: readonly AgentField[]): boolean =>
    rules.refuseAgents(user, fields, dkim) === null;
  const job = { id: '1', payload: { facts: { user: 'ann', signature } } } as Job;
  const parts = signedBody(job, undefined, { queue, dkim, orders: { allowsAgents } });
  return Buffer.concat(await Array.fromAsync(parts)).toString();
}

it("adds the author's signature above that of another domain", async () => {
  const other = await signatureBy('returns.test');
  const own = await signatureBy('a.test');
  expect(await delivered(keysOf('a.test'), other)).toBe(own + other + HEAD + TAIL);
});

it.each(['a.test', 'b.test', null])('leaves signed mail as it is with a key of %s', async (key) => {
  const own = await signatureBy('a.test');
  expect(await delivered(keysOf(key), own)).toBe(own + HEAD + TAIL);
});

it('does not hold mail for a key that cannot be read', async () => {
  const stored: StoredDkimKeys = { keysOf: () => 'unavailable', ensureLoaded: async () => {} };
  expect(await delivered(keysOf(null, stored))).toBe(HEAD + TAIL);
});

it.each([
  ['boss@a.test', false],
  ['ann@a.test', true],
  ['list@elsewhere.test', true],
])('signs only what intake would have signed: Sender %s', async (sender, isSigned) => {
  const head = `Sender:\r\n ${sender}\r\n${HEAD}`;
  const signature = isSigned ? await signatureBy('a.test', head) : '';
  expect(await delivered(keysOf('a.test'), undefined, head)).toBe(signature + head + TAIL);
});
