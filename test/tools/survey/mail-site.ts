// Starts the mail programs on a site, and builds the kinds of rows that all mail data sets have.

import { strict as assert } from 'node:assert';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { BUILD_UNDER_TEST, Daemon } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import type { Row } from './row.js';
import type { Site } from './site.js';

export const NAMESPACE = 'helios:mail:';
export const CLI = join(BUILD_UNDER_TEST, 'bin/helios-cli');
export const LISTS_SECRET = 'the-lists-secret-of-the-mail-survey';
const METRICS_TOKEN = 'survey-token';

export interface MailProgram {
  readonly port: number;
  readonly httpPort: number;
  readonly stop: () => Promise<unknown>;
}

export interface MailNode extends MailProgram {
  /** Sends NOOP on an open connection. */
  readonly ping: () => Promise<string>;
}

export async function openStore(site: Site) {
  const store = await connectStore(site.url, { commandTimeoutMs: 60_000 });
  site.defer(() => store.close());
  return store;
}

/** `sections` returns the configuration for the program's port. */
export async function startProgram(
  site: Site,
  program: 'helios-smtp' | 'helios-proxy' | 'helios-policy',
  sections: (port: number) => object,
): Promise<MailProgram> {
  const [port = 0, httpPort = 0] = await freePorts(2);
  const dataDir = join(site.directory, `${program}-${port}`);
  const token = program === 'helios-smtp' ? METRICS_TOKEN : undefined;
  const config = {
    store: { url: site.url, command_timeout: '30s' },
    metrics: { host: '127.0.0.1', port: httpPort, token },
    ...sections(port),
  };
  writeFileSync(`${dataDir}.yaml`, JSON.stringify(config));
  const daemon = new Daemon(
    { id: program, port, raftPort: 0, dataDir },
    [`-config=${dataDir}.yaml`],
    { command: [join(BUILD_UNDER_TEST, 'bin', program)], printsWhenOpen: 'Ready' },
  );
  site.programs.push(daemon);
  site.defer(() => daemon.kill());
  await daemon.start();
  return { port, httpPort, stop: () => daemon.end('SIGTERM') };
}

/** The node delivers nothing unless `sections` has a next hop and a `queue`. */
export async function startNode(
  site: Site,
  sections: { readonly smtp?: object; readonly [name: string]: unknown } = {},
): Promise<MailNode> {
  const program = await startProgram(site, 'helios-smtp', (port) => ({
    queue: { concurrency: 0 },
    next_hop: { dns: ['127.0.0.1:9'] },
    lists: { secret: LISTS_SECRET },
    limits: [{ name: 'user', of: 'recipients', by: 'user', max: 1_000_000, per: '24h' }],
    ...sections,
    smtp: { host: '127.0.0.1', port, hostname: 'mx.example.org', ...sections.smtp },
  }));
  const client = await greeted(program.port);
  site.defer(() => client.end());
  const stop = (): Promise<unknown> => {
    client.end();
    return program.stop();
  };
  return { ...program, stop, ping: () => client.say('NOOP') };
}

export async function greeted(port: number): Promise<SmtpClient> {
  const client = SmtpClient.open(port);
  assert.match(await client.reply(), /^220/);
  assert.match(await client.say('EHLO client.example.org'), /^250/);
  return client;
}

/** Requests `METHOD /path` from a mail program, and returns the body. */
export async function askProgram(
  { httpPort }: MailProgram,
  request: string,
  token = METRICS_TOKEN,
): Promise<string> {
  const [method = '', path] = request.split(' ');
  const headers = { authorization: `Bearer ${token}` };
  const response = await fetch(`http://127.0.0.1:${httpPort}${path}`, { method, headers });
  const text = await response.text();
  assert.ok(response.ok, `${request}: ${text}`);
  return text;
}

export function mailCli(site: Site, command: string): Promise<string> {
  return site.cli(command.split(' '), { env: { LISTS_SECRET } });
}

/** `expected` is a part of the output, given the size of the input. */
export function cliRow(command: string, expected: (size: number) => string): Row<unknown> {
  return {
    interface: 'CLI',
    feature: `mail ${command}`,
    call: async (site) => assertIncludes(await mailCli(site, command), expected(site.size)),
  };
}

/** A GET below /v1/mail/ at the gateway. */
export function gatewayRow(
  kind: 'HTTP' | 'dashboard',
  path: string,
  expected: (size: number) => string,
): Row<unknown> {
  return {
    interface: kind,
    feature: `mail/${path}`,
    async call(site) {
      const body = await site.http('GET', `/v1/mail/${path}`);
      return () => assertIncludes(JSON.stringify(body), expected(site.size));
    },
  };
}

export function nodeRow(
  request: string,
  expected: (size: number) => string,
): Row<{ readonly node: MailNode }> {
  return {
    interface: 'HTTP',
    feature: `mail node ${request}`,
    call: async ({ size }, { node }) =>
      assertIncludes(await askProgram(node, request), expected(size)),
    probe: (_, { node }) => node.ping(),
  };
}

export function assertIncludes(text: string, part: string): void {
  assert.ok(text.includes(part), `expected ${part} in ${text.slice(0, 200)} … ${text.slice(-200)}`);
}
