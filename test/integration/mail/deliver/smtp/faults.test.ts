// A server hangs up, stalls or refuses at each step of SMTP and LMTP, with and without pipelining.
// Seeded draws choose its other replies and how they are split into packets.

import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createSecureContext, TLSSocket } from 'node:tls';
import * as fc from 'fast-check';
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { NO_TLS_REQUIREMENT } from '../../../../../src/mail/deliver/dns/published-tls.js';
import type { Destination } from '../../../../../src/mail/deliver/routing/routing.js';
import { refusedBy } from '../../../../../src/mail/deliver/smtp/answers.js';
import { Channel } from '../../../../../src/mail/deliver/smtp/channel.js';
import { NextHops } from '../../../../../src/mail/deliver/smtp/next-hop.js';
import { phaseTimeouts } from '../../../../../src/mail/deliver/smtp/phase-limits.js';
import { SmtpClient } from '../../../../../src/mail/deliver/smtp/smtp-client.js';
import { systemMailPlatform } from '../../../../../src/mail/platform/mail-platform.js';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { certificate } from '../../../../harness/certificates.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));
const files = certificate(directory, 'hop');
const secureContext = createSecureContext({
  cert: readFileSync(files.cert),
  key: readFileSync(files.key),
});

// Time passes only while the server stalls, so a slow machine causes no other timeouts.
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());
const reads = vi.spyOn(SmtpClient.prototype, 'read');
afterAll(() => reads.mockRestore());

const TO = ['a@x.test', 'b@x.test', 'c@x.test'];
const SETUP = ['greeting', 'hello', 'STARTTLS', 'encrypted hello', 'AUTH'];
const DEFAULT_CODES: Readonly<Record<string, number>> = {
  greeting: 220,
  STARTTLS: 220,
  AUTH: 235,
  DATA: 354,
};
/** Code 0: no reply. */
const FAULTS = [0, 421, 451, 550].flatMap((code) =>
  ['hangs up', 'stalls', ...(code > 421 ? ['continues'] : [])].map((after) => ({ code, after })),
);

interface Scenario {
  readonly isLmtp: boolean;
  readonly isPipelined: boolean;
  readonly step: string;
  readonly fault: (typeof FAULTS)[number];
  /** The replies to other steps. */
  readonly codes: Readonly<Record<string, number>>;
  readonly splitAt: number;
}

class FaultyServer {
  /** The code that was sent at each step. */
  readonly said = new Map<string, number>();
  hasMessage = false;
  readonly #plan: Scenario;
  readonly #admitted: string[] = [];
  #replies = 0;
  #isSilent = false;

  constructor(plan: Scenario) {
    this.#plan = plan;
  }

  async serve(socket: Socket): Promise<void> {
    const isSecure = socket instanceof TLSSocket;
    socket.on('error', () => undefined);
    if (!isSecure) await this.#reply(socket, 'greeting');
    for await (const line of createInterface({ input: socket, crlfDelay: Infinity })) {
      const [verb = '', to = ''] = line.split(/ TO:<|[ >]/);
      if (this.#isSilent || line === 'text') continue;
      if (verb === 'QUIT') socket.end();
      else if (verb === '.') await this.#endData(socket);
      else if (verb.endsWith('LO'))
        await this.#reply(socket, isSecure ? 'encrypted hello' : 'hello');
      else if (await this.#reply(socket, verb === 'RCPT' ? `RCPT ${to}` : verb)) {
        if (verb === 'RCPT') this.#admitted.push(to);
        if (verb === 'STARTTLS')
          return this.serve(new TLSSocket(socket, { isServer: true, secureContext }));
      }
    }
  }

  async #endData(socket: Socket): Promise<void> {
    this.hasMessage = true;
    for (const step of this.#plan.isLmtp ? this.#admitted.map((to) => `end ${to}`) : ['end']) {
      if (!this.#isSilent) await this.#reply(socket, step);
    }
  }

  async #reply(socket: Socket, step: string): Promise<boolean> {
    const { fault, codes, splitAt, isPipelined } = this.#plan;
    const isFaulty = step === this.#plan.step;
    const code = isFaulty ? fault.code : (codes[step] ?? DEFAULT_CODES[step] ?? 250);
    this.said.set(step, code);
    if (code !== 0) {
      const text = `${code}-${step}\r\n${code}-STARTTLS\r\n${code} ${isPipelined ? 'PIPELINING' : 'HELP'}\r\n`;
      socket.write(text.slice(0, splitAt));
      await nextTurn();
      socket.write(text.slice(splitAt));
      this.#replies += 1;
    }
    this.#isSilent = isFaulty && fault.after !== 'continues';
    if (isFaulty && fault.after === 'hangs up') socket.end();
    if (isFaulty && fault.after === 'stalls') void this.#stall(socket);
    return code > 0 && code < 400;
  }

  /** Expires the client's timeout once it waits for a reply that will not come. */
  async #stall(socket: Socket): Promise<void> {
    while (socket.readable) {
      if (reads.mock.calls.length > this.#replies) vi.runOnlyPendingTimers();
      await nextTurn();
    }
  }
}

async function deliver(port: number, isLmtp: boolean, channel: Channel) {
  const hops = new NextHops(
    {
      verify: false,
      ca: undefined,
      clientCertificate: null,
      tlsFallback: false,
      name: 'mx.test',
      limits: phaseTimeouts(0),
    },
    {
      servers: {
        find: async () => [{ name: 'hop', address: '127.0.0.1', port }],
        confirm: async (_, at) => at,
        namesOf: async () => [],
        isOurName: () => false,
      },
      published: { demandOf: async () => NO_TLS_REQUIREMENT },
      platform: systemMailPlatform,
      tokens: { get: async () => '', discard() {} },
      log: silentLogger,
    },
  );
  const destination: Destination = {
    name: 'hop',
    host: { host: '127.0.0.1', port, ...(isLmtp && { isLmtp }) },
    domain: 'x.test',
    tls: 'opportunistic',
    usesDomainPolicy: false,
    login: { user: 'ann', password: 's3cret', tls: 'required' },
  };
  async function* body(): AsyncGenerator<Buffer> {
    yield Buffer.from('text\r\n');
  }
  const message = {
    from: '',
    to: TO,
    eightBit: false,
    hasUtf8Header: false,
    sizeBytes: 6,
    dsn: {},
    body,
    onEnd() {},
  };
  return hops.send(destination, message, channel).catch((error) => refusedBy(TO, error));
}

/** A recipient's outcome is decided by the first failed step that applies to it. */
function expectedFor(to: string, isLmtp: boolean, said: ReadonlyMap<string, number>) {
  const end = isLmtp ? `end ${to}` : 'end';
  for (const step of [...SETUP, 'MAIL', `RCPT ${to}`, 'DATA', end]) {
    const code = said.get(step) ?? 0;
    if (code === 0) return { status: 'deferred', words: '' };
    const status = code >= 500 && !SETUP.includes(step) ? 'bounced' : 'deferred';
    if (code >= 400) return { status, words: `${code}-${step}` };
  }
  return { status: 'sent', words: `250-${end}` };
}

async function runScenario(plan: Scenario): Promise<void> {
  const hop = new FaultyServer(plan);
  const server = createServer(
    { noDelay: true },
    (socket) => void hop.serve(socket).catch(() => socket.destroy()),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  reads.mockClear();
  const channel = new Channel();
  const result = await deliver((server.address() as AddressInfo).port, plan.isLmtp, channel);
  channel.connection?.smtp.close();
  await once(server.close(), 'close');

  const label = JSON.stringify(plan);
  const expected = TO.map((to) => ({ to, ...expectedFor(to, plan.isLmtp, hop.said) }));
  const found = [
    ...result.accepted.map((to) => ({ to, status: 'sent', words: result.replies?.get(to) })),
    ...result.refused.map(({ to, code, reason }) => ({
      to,
      status: code >= 500 ? 'bounced' : 'deferred',
      words: reason,
    })),
  ].sort((a, b) => a.to.localeCompare(b.to));
  expect(hop.said.has(plan.step), label).toBe(true);
  expect(found, label).toEqual(
    expected.map((one) => ({ ...one, words: expect.stringContaining(one.words) })),
  );
  const isUnanswered = plan.fault.code !== 421 && expected.some(({ words }) => words === '');
  expect(channel.isInDoubt, label).toBe(hop.hasMessage && isUnanswered);
  if (expected.some(({ status }) => status === 'bounced') && plan.fault.code !== 421) {
    expect(channel.feedback.signal, label).toBe('answered');
  }
}

describe.each([
  { isLmtp: false, isPipelined: false },
  { isLmtp: false, isPipelined: true },
  { isLmtp: true, isPipelined: false },
  { isLmtp: true, isPipelined: true },
])('LMTP: $isLmtp, pipelining: $isPipelined', (mode) => {
  const rcpts = TO.map((to) => `RCPT ${to}`);
  const ends = mode.isLmtp ? TO.map((to) => `end ${to}`) : ['end'];
  const steps = [...SETUP, 'MAIL', ...rcpts, 'DATA', ...ends];
  const draw = fc.record({
    codes: fc.record(
      Object.fromEntries(
        [...rcpts, ...ends].map((step) => [step, fc.constantFrom(250, 250, 450, 551)]),
      ),
    ),
    splitAt: fc.integer({ min: 1, max: 25 }),
  });

  it.each(steps)('gives each recipient its own outcome after a fault at %s', async (step) => {
    const draws = await fc.sample(draw, { seed: steps.indexOf(step), numRuns: FAULTS.length });
    // One recipient is accepted, so that the session reaches the step.
    const admitted = `RCPT ${TO.find((to) => step.endsWith(to)) ?? TO[1]}`;
    for (const [at, { codes, splitAt }] of draws.entries()) {
      await runScenario({
        ...mode,
        step,
        fault: FAULTS[at]!,
        splitAt,
        codes: { ...codes, [admitted]: 250 },
      });
    }
  });
});
