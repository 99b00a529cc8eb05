// Single-node shards for tests with real processes.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { keySlot } from '../../src/base/protocol/key-slot.js';
import { type Daemon, type DaemonOptions, startAlone } from './daemon.js';
import { ask, RespClient } from './resp-client.js';
import { temporaryDirectory } from './temporary-directory.js';

export class ShardNodes {
  readonly directory = temporaryDirectory();
  readonly #started: Daemon[] = [];

  /** Starts a node in the subdirectory `name`, which may hold restored data. */
  async start(
    name: string,
    options?: DaemonOptions,
    flags: readonly string[] = [],
  ): Promise<Daemon> {
    const daemon = await startAlone(join(this.directory, name), flags, options);
    this.#started.push(daemon);
    return daemon;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#started.map((daemon) => daemon.kill()));
    rmSync(this.directory, { recursive: true });
  }
}

export function addressOf({ port }: Daemon): string {
  return `127.0.0.1:${port}`;
}

/** A key whose slot is from `first` to `last`. */
export function keyIn(first: number, last: number): string {
  for (let at = 0; ; at++) {
    const slot = keySlot(`key:${at}`);
    if (slot >= first && slot <= last) return `key:${at}`;
  }
}

/** Each node's reply to GET: the value or the error code. */
export function valuesAt(nodes: readonly Daemon[], key: string): Promise<string[]> {
  const get = async ({ port }: Daemon): Promise<string> =>
    (await ask(port, `GET ${key}`)).split(' ')[0]!;
  return Promise.all(nodes.map(get));
}

/** Sends a command as an argument array, for arguments that do not fit on a line. */
export async function call({ port }: Daemon, args: readonly string[]): Promise<unknown> {
  const client = await RespClient.connect('127.0.0.1', port, 60_000);
  try {
    return await client.call(args);
  } finally {
    client.close();
  }
}
