// Programs and configurations that were written for released versions (test/releases/fixtures/) run
// unchanged. HELIOS_BUILD=DIRECTORY runs them against another build, such as the one they are for.

import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { httpPort } from '../../harness/http-api.js';
import { freePort } from '../../harness/ports.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { deliver, guard, lead } from '../fixtures/0.2.0/libraries.js';
import { daemonOptionsFor } from './deployment.js';
import { type MailProgram, startMail } from './mail-program.js';

const BUILD = process.env.HELIOS_BUILD ?? REPOSITORY;

interface Installation {
  readonly store: Daemon;
  readonly node: MailProgram;
}

/** Starts a store and an SMTP node with a release's configuration files, on free ports. */
async function install(release: string): Promise<Installation> {
  const file = (name: string): string => join(REPOSITORY, 'test/releases/fixtures', release, name);
  const store = await startAlone(
    join(temporaryDirectory(), 'data'),
    [`-config=${file('atlasd.yaml')}`, `-raft-addr=127.0.0.1:${await freePort()}`],
    daemonOptionsFor(BUILD),
  );
  const env = { VALKEY_URL: `valkey://127.0.0.1:${store.port}`, NEXT_HOP_HOST: '127.0.0.1' };
  const flags = [`--config=${file('smtp.yaml')}`, `--next-hop-port=${await freePort()}`];
  return { store, node: await startMail(join(BUILD, 'bin/helios-smtp'), flags, env) };
}

async function remove({ store, node }: Installation): Promise<void> {
  await node.end();
  await store.kill();
}

async function runFixture(
  program: string,
  ...args: readonly (string | number)[]
): Promise<string[]> {
  const path = join(REPOSITORY, 'test/releases/fixtures', program);
  const { output } = await run(process.execPath, [path, ...args.map(String)]);
  return output.trimEnd().split('\n');
}

describe('0.1.0', () => {
  let installation: Installation;
  beforeAll(async () => {
    installation = await install('0.1.0');
  });
  afterAll(() => remove(installation));

  it('a program that uses keys, mail and node status still works', async () => {
    const { store, node } = installation;
    const cli = join(BUILD, 'bin/helios-cli');
    expect(
      await runFixture('0.1.0/visit.mjs', store.port, node.smtpPort, node.httpPort, cli),
    ).toEqual([
      'visits 42, for a while, sum 50',
      'evicts allkeys-lru',
      'node-1 is Leader in term 1',
      'bob@example.org accepted',
      'bob@example.com refused with 5xx',
      'ann@example.org refused with 4xx',
      'mx-1 seen now, draining false, owner mx-1',
      '1 in the queue',
    ]);
  });
});

describe('0.2.0', () => {
  let installation: Installation;
  beforeAll(async () => {
    installation = await install('0.2.0');
  });
  afterAll(() => remove(installation));

  it('a program that uses the HTTP API still works', async () => {
    const { store, node } = installation;
    expect(await runFixture('0.2.0/requests.mjs', httpPort(store), node.httpPort)).toEqual([
      'color green, for a while',
      'leased true, to ann, card',
      'dead: no stamp; 0 ready, 0 leased, 1 dead',
      '1 in all, replayed { count: 1 }',
      'node-1 alive, leads true',
      'mail is healthy with 1 node',
    ]);
  });

  it('programs that use the libraries still work', async () => {
    const { port } = installation.store;
    const orders = [
      { item: 'apples', count: 2 },
      { item: 'pears', count: 0 },
    ];
    expect(await deliver(port, orders)).toEqual([
      'then the shop is busy',
      '2 apples (shop, attempt 1)',
      'pears failed: nothing to deliver',
    ]);
    expect(await lead(port)).toEqual([
      'active, leader web-1, term 1, port 80',
      'lock number, second null, swapped true, count 2',
      'events nodeJoined leaderChanged',
    ]);
    expect(await guard(port)).toEqual([
      'null, then 450; relay 554',
      '0 waiting, 0 sessions, function',
    ]);
  });
});
