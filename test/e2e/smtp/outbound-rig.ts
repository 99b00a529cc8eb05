// Test fixture for outbound delivery: mail nodes, their log, mock providers and a DNS server.

import { expect } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { QueueControl } from '../../../src/mail/queue/queue-control.js';
import { systemClock } from '../../../src/platform/clock.js';
import { DnsServer } from '../../harness/dns-server.js';
import { eventually } from '../../harness/waiting.js';
import { type MessageOptions, SmtpClient } from './client.js';
import { type LogLine, recordingLogger, startNode, testYaml } from './node.js';
import { Provider } from './provider.js';

export class OutboundRig {
  readonly lines: LogLine[] = [];
  readonly nodes: SmtpNode[] = [];
  readonly dns: DnsServer;
  storeUrl: string;
  readonly #providers: Provider[] = [];

  private constructor(storeUrl: string, dns: DnsServer) {
    this.storeUrl = storeUrl;
    this.dns = dns;
  }

  static async open(storeUrl: string): Promise<OutboundRig> {
    return new OutboundRig(storeUrl, await DnsServer.start({}));
  }

  get queue(): QueueControl {
    return new QueueControl(this.nodes[0]!.service.store, 'helios:mail:', systemClock);
  }

  async provider(...args: Parameters<typeof Provider.start>): Promise<Provider> {
    const provider = await Provider.start(...args);
    this.#providers.push(provider);
    return provider;
  }

  /** Starts `count` nodes. `nextHop` and `queue` are the contents of those YAML sections. */
  async start(
    nextHop: string,
    queue = '',
    count = 1,
    more: Record<string, string> = {},
  ): Promise<void> {
    const yaml = testYaml({
      next_hop: `{ dns: ["${this.dns.address}"], drain_timeout: 0, ${nextHop} }`,
      queue: `{ commit_timeout: 30s, ${queue} }`,
      smtp: '{ hostname: mx.test, drain_timeout: 0 }',
      ...more,
    });
    const plan = {
      storeUrl: this.storeUrl,
      nextHopPort: null,
      yaml,
      log: recordingLogger(this.lines),
    };
    const ids = Array.from({ length: count }, (_, at) => `node-${this.nodes.length + at}`);
    this.nodes.push(...(await Promise.all(ids.map((id) => startNode({ ...plan, id })))));
  }

  /** Submits the messages, spread over all nodes. */
  async send(count: number, plan: MessageOptions = {}): Promise<void> {
    const submit = async ({ smtpPort }: SmtpNode, first: number): Promise<void> => {
      const client = SmtpClient.open(smtpPort);
      await client.reply();
      await client.say('EHLO client.test');
      for (let at = first; at < count; at += this.nodes.length) {
        expect(await client.message(plan)).toMatch(/^250 /);
      }
      client.end();
    };
    await Promise.all(this.nodes.slice(0, count).map(submit));
  }

  events(event: string): LogLine[] {
    return this.lines.filter((line) => line.event === event);
  }

  /** Waits until the log has the event at least `count` times. */
  async logged(event: string, count = 1): Promise<LogLine[]> {
    await eventually(`${count} times ${event}`, () => this.events(event).length >= count, 50_000);
    return this.events(event);
  }

  async close(): Promise<void> {
    await Promise.all(this.nodes.splice(0).map((node) => node.stop()));
    for (const provider of this.#providers) provider.close();
    this.dns.close();
  }
}
