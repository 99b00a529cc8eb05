// The built-in next hop.

import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createTransport } from 'nodemailer';
import { afterAll, expect, it } from 'vitest';
import { openMailbox } from '../../../../src/programs/cluster/mailbox.js';
import { probeSmtp } from '../../../../src/programs/cluster/probe.js';

const directory = mkdtempSync(join(tmpdir(), 'helios-mailbox-'));
afterAll(() => rmSync(directory, { recursive: true }));

it('stores each message with its envelope in one file', async () => {
  const files: string[] = [];
  const mailbox = await openMailbox({ host: '127.0.0.1', port: 0, directory }, (file) => {
    files.push(file);
  });
  expect(await probeSmtp('127.0.0.1', mailbox.port)).toBe(true);
  const client = createTransport({ host: '127.0.0.1', port: mailbox.port, ignoreTLS: true });
  await client.sendMail({ from: 'a@x.org', to: ['b@x.org', 'c@x.org'], subject: 's', text: 'hi' });
  client.close();
  await mailbox.close();
  expect(readdirSync(directory).map((name) => join(directory, name))).toEqual(files);
  const text = readFileSync(files[0] ?? '', 'utf8');
  expect(text).toMatch(/^X-Envelope-From: <a@x.org>\r\nX-Envelope-To: <b@x.org>\r\n/);
  expect(text).toContain('Subject: s\r\n');
  expect(text).toContain('hi');
  expect(statSync(files[0]!).mode & 0o077).toBe(0);
  expect(await probeSmtp('127.0.0.1', mailbox.port)).toBe(false);
});
