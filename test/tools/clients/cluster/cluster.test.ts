// Runs one program per client library against a sharded Helios and a Valkey or Redis Cluster.
//
// A program gets its name, a function library, one key per shard, and the ports. It loads the
// library, prints the function's result for each key, sets a parameter, creates a user, prints
// `ready`, and then prints each message of a shard channel.

import { spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { keySlot } from '../../../../src/base/protocol/key-slot.js';
import { HAS_REDIS } from '../../../harness/redis-server.js';
import { ask, RespClient } from '../../../harness/resp-client.js';
import { keyIn } from '../../../harness/shards.js';
import { eventually, sleep } from '../../../harness/waiting.js';
import { type ShardedSystem, startHelios, startReference } from './systems.js';

const PYTHON = process.env.HELIOS_PYTHON ?? '/usr/bin/python3';
const HAS_REDIS_PY =
  spawnSync(PYTHON, ['-c', 'import redis; redis.cluster.ClusterPubSub.ssubscribe']).status === 0;
const FILES = ['ioredis.mjs', 'node-redis.mjs', 'redis-py.py', 'glide.mjs'];
const CHANNEL = '{news}feed';
const KEYS = [keyIn(0, 4000), keyIn(6000, 10_000), keyIn(12_000, 16_000)];

class Program {
  readonly lines: string[] = [];
  errors = '';
  readonly child;

  constructor(file: string, name: string, ports: readonly number[]) {
    const library = `#!lua name=${name}\nredis.register_function('${name}', function(keys) return keys[1] end)`;
    const args = [
      join(import.meta.dirname, file),
      name,
      library,
      KEYS.join(),
      ...ports.map(String),
    ];
    this.child = file.endsWith('.py')
      ? spawn(PYTHON, ['-u', ...args])
      : spawn(process.execPath, args);
    createInterface(this.child.stdout).on('line', (line) => this.lines.push(line));
    this.child.stderr.on('data', (chunk) => {
      this.errors = `${this.errors}${chunk}`.slice(-1500);
    });
  }

  async prints(line: string, prompt = async () => {}): Promise<void> {
    await eventually(`the program prints "${line}"`, async () => {
      if (this.lines.includes(line) || this.child.exitCode !== null) return true;
      await prompt();
      throw new Error(this.errors);
    });
    expect(this.lines, this.errors).toContain(line);
  }
}

type SlotRange = [first: number, last: number, ...nodes: [host: string, port: number][]];

async function slotsAt(port: number): Promise<SlotRange[]> {
  const client = await RespClient.connect('127.0.0.1', port, 10_000);
  return (await client.call(['CLUSTER', 'SLOTS']).finally(() => client.close())) as SlotRange[];
}

/** Waits until all nodes report the same topology, with exactly the nodes that are running. */
function primaryOf(system: ShardedSystem, key: string): Promise<number> {
  return eventually('the nodes agree', async () => {
    const [view = [], ...others] = await Promise.all(system.ports().map(slotsAt));
    for (const other of others) expect(other).toEqual(view);
    const listed = view.flatMap(([, , ...nodes]) => nodes.map(([, port]) => port));
    expect(new Set(listed)).toEqual(new Set(system.ports()));
    return view.find(([, last]) => keySlot(key) <= last)![2]![1];
  });
}

async function expectSetUp(system: ShardedSystem, program: Program, name: string): Promise<void> {
  await program.prints('ready');
  expect(program.lines).toEqual([...KEYS, 'ready']);
  for (const key of KEYS) {
    const port = await primaryOf(system, key);
    expect(await ask(port, 'CONFIG GET set-max-intset-entries')).toMatch(/,77$/);
    expect(await ask(port, `AUTH ${name} secret`)).toBe('OK');
  }
  for (const port of system.ports()) await ask(port, 'CONFIG SET set-max-intset-entries 512');
}

/** Once the program is subscribed again, it gets every message once and in order. */
async function expectMessages(system: ShardedSystem, program: Program, tag: string): Promise<void> {
  const port = await primaryOf(system, CHANNEL);
  const publish = (message: string) => ask(port, `SPUBLISH ${CHANNEL} ${message}`);
  await program.prints(tag, () => publish(tag).then(() => sleep(200)));
  const messages = Array.from({ length: 10 }, (_, index) => `${tag}:${index}`);
  for (const message of messages) await publish(message);
  await program.prints(messages.at(-1)!);
  expect(program.lines.filter((line) => line.startsWith(`${tag}:`))).toEqual(messages);
}

function eachProgram(title: string, test: (file: string) => Promise<void>): void {
  for (const file of FILES) {
    it.skipIf(file.endsWith('.py') && !HAS_REDIS_PY)(`${file} ${title}`, () => test(file));
  }
}

function suite(start: () => Promise<ShardedSystem>): void {
  let system: ShardedSystem;
  const started: Program[] = [];
  const programs = new Map<string, Program>();
  let lastTag = 0;
  const setUp = async (file: string): Promise<void> => {
    const name = `app${started.length}`;
    const program = new Program(file, name, system.ports());
    started.push(program);
    programs.set(file, program);
    await expectSetUp(system, program, name);
    await receives(file);
  };
  const receives = (file: string) => expectMessages(system, programs.get(file)!, `m${++lastTag}`);

  beforeAll(async () => {
    system = await start();
    await primaryOf(system, CHANNEL);
  });
  afterAll(async () => {
    for (const { child } of started) child.kill('SIGKILL');
    await system?.stop();
  });

  eachProgram('loads a function, sets a parameter, creates a user and subscribes', setUp);

  describe.each([1, 2, 0])('after the channel has migrated to shard %i', (shard) => {
    beforeAll(async () => {
      const from = await primaryOf(system, CHANNEL);
      await system.migrate(keySlot(CHANNEL), from, await primaryOf(system, KEYS[shard]!));
    });
    eachProgram('keeps receiving', receives);
  });

  describe('after a failover', () => {
    beforeAll(async () => void (await system.kill(await primaryOf(system, CHANNEL))));
    eachProgram('keeps receiving', receives);
    eachProgram('starts while the old primary is down', setUp);
  });
}

describe('Helios', () => suite(startHelios));
describe.skipIf(!HAS_REDIS)('the reference', () => suite(startReference));
