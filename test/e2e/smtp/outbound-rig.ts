// Test fixture for outbound delivery: mail nodes, their log, mock providers and a DNS server.

import type { ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished } from 'vitest';
import { mailFindings } from '../../../src/mail/diagnostics/mail-findings.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { QueueControl } from '../../../src/mail/queue/queue-control.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { DnsServer } from '../../harness/dns-server.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { type MessageOptions, SmtpClient } from './client.js';
import {
  endProcess,
  type LogLine,
  recordingLogger,
  spawnNode,
  startNode,
  testYaml,
} from './node.js';
import { Provider } from './provider.js';
import { emptyStore, removeStore, startStore, urlOf } from './store.js';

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
    const dns = nextHop.includes('dns:') ? '' : `dns: ["${this.dns.address}"],`;
    const yaml = testYaml({
      next_hop: `{ ${dns} drain_timeout: 0, ${nextHop} }`,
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

  /** Starts a node as a process, which is killed after the test. `checkout` selects a release. */
  spawn(id: string, nextHopPort: number, queue = '', checkout?: string): ChildProcess {
    const file = join(temporaryDirectory(), 'node.yaml');
    writeFileSync(file, testYaml({ queue: `{ ${queue} }`, next_hop: '{ tls: none }' }));
    const child = spawnNode({ id, storeUrl: this.storeUrl, nextHopPort }, file, checkout);
    onTestFinished(() => endProcess(child, 'SIGKILL'));
    return child;
  }

  /** The findings of `doctor` about mail nodes and the queue, one per line. */
  async doctor(): Promise<string> {
    const findings = await mailFindings(this.nodes[0]!.service.store, 'helios:mail:');
    return findings.map(({ level, what }) => `${level}: ${what}`).join('\n');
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

/** Gives each test of a file a new rig on one shared, emptied store. */
export function useOutboundRig(onOpen: (rig: OutboundRig, store: Daemon) => void): void {
  let store: Daemon;
  let rig: OutboundRig;
  beforeAll(async () => {
    store = await startStore();
  });
  afterAll(() => removeStore(store));
  beforeEach(async () => {
    await emptyStore(store);
    rig = await OutboundRig.open(urlOf(store));
    onOpen(rig, store);
  });
  afterEach(() => rig.close());
}
