// Nodes in the test's own process, so that a test can change their platform and their memory.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import type { LogFields, LogOutput } from '../../../../src/observe/logger.js';
import { Node } from '../../../../src/programs/atlasd/node.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import type { MemberComponents } from '../../../../src/store/member/assemble.js';
import { type Platform, systemPlatform } from '../../../../src/store/platform/platform.js';
import type { Config } from '../../../../src/store/settings/load.js';
import { freePorts } from '../../../harness/ports.js';
import { configOf } from '../../../harness/settings.js';

/** Keeps the log lines. */
export class RecordingLog implements LogOutput {
  readonly level = 'info';
  readonly lines: string[];

  constructor(lines: string[] = []) {
    this.lines = lines;
  }

  child(): RecordingLog {
    return this;
  }

  debug(): void {}

  info(event: string, fields?: LogFields): void {
    this.lines.push(`${event} ${JSON.stringify(fields ?? {})}`);
  }

  warn(event: string, fields?: LogFields): void {
    this.info(event, fields);
  }

  error(event: string, fields?: LogFields): void {
    this.info(event, fields);
  }

  setLevel(): void {}
  reopen(): void {}
  flush(): void {}
}

export interface TestNode {
  readonly id: string;
  readonly node: Node;
  readonly log: RecordingLog;
  readonly client: Redis;
  readonly dataDir: string;
  readonly components: MemberComponents;
}

export class NodeGroup {
  readonly directory: string;
  readonly nodes: TestNode[] = [];
  readonly #platformOf: (id: string) => Platform;
  /** What each node is started with, by its id. */
  readonly #configs = new Map<string, Config>();

  private constructor(directory: string, platformOf: (id: string) => Platform) {
    this.directory = directory;
    this.#platformOf = platformOf;
  }

  /** `platformOf` returns each node's platform, and `argsOf` its flags in addition to `args`. */
  static async start(
    size: number,
    args: readonly string[] = [],
    platformOf: (id: string) => Platform = () => systemPlatform,
    argsOf: (id: string) => readonly string[] = () => [],
    level = FEATURE_LEVEL,
  ): Promise<NodeGroup> {
    const group = new NodeGroup(mkdtempSync(join(tmpdir(), 'helios-nodes-')), platformOf);
    const ports = await freePorts(2 * size);
    const ids = Array.from({ length: size }, (_, i) => `node-${i + 1}`);
    const peers = ids.map((id, i) => `${id}:127.0.0.1:${ports[2 * i + 1]}`).join(',');
    for (const [i, id] of ids.entries()) {
      const config = configOf(
        `-data-dir=${join(group.directory, id)}`,
        `-listen=127.0.0.1:${ports[2 * i]}`,
        `-raft=${size > 1}`,
        `-raft-node-id=${id}`,
        `-raft-addr=127.0.0.1:${ports[2 * i + 1]}`,
        ...(size > 1 ? [`-raft-peers=${peers}`] : []),
        ...args,
        ...argsOf(id),
      );
      group.#configs.set(id, config);
    }
    await Promise.all(ids.map((id) => group.run(id, level)));
    return group;
  }

  /** Changes what a node is started with from now on. */
  reconfigure(id: string, change: Partial<Config>): void {
    this.#configs.set(id, { ...this.#configs.get(id)!, ...change });
  }

  /** Starts a node, as a program that supports the feature levels up to `level`. */
  async run(id: string, level = FEATURE_LEVEL): Promise<TestNode> {
    const config = this.#configs.get(id)!;
    const log = new RecordingLog();
    const fatal = (error: unknown): never => {
      log.error('Fatal', { error: String(error) });
      throw error;
    };
    const node = new Node({
      config,
      version: 'test',
      logger: log,
      fatal,
      level,
      platform: this.#platformOf(id),
    });
    await node.start();
    const client = new Redis(config.listen.port, '127.0.0.1', { protocol: 2 });
    client.on('error', () => {});
    const running: TestNode = {
      id,
      node,
      log,
      client,
      dataDir: config.dataDir,
      get components() {
        return node.components!;
      },
    };
    this.nodes.push(running);
    this.nodes.sort((x, y) => (x.id < y.id ? -1 : 1));
    return running;
  }

  /** Stops a node that is running. */
  async end(id: string): Promise<void> {
    const at = this.nodes.findIndex((each) => each.id === id);
    const [{ client, node }] = this.nodes.splice(at, 1) as [TestNode];
    client.disconnect();
    await node.stop(false);
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map(({ id }) => id).map((id) => this.end(id)));
    rmSync(this.directory, { recursive: true, force: true });
  }
}
