// A minimal Node server, as a baseline. It counts one request per asterisk and sends a constant
// reply. Options:
// --log FILE: write and sync each event loop turn's input before replying.
// --ask PORT: first make a round trip to another bare server, paced like follower reads.
// --member: act as that other server, with TLS as between cluster members.
// --copy PORT (twice): replicate the log to two members and wait for two of the three syncs.

import { fdatasync, openSync, writeSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { type Connection, tcp } from '../../../src/platform/network/net.js';
import { systemKeys } from '../../../src/store/platform/members/member-keys.js';
import { TlsMemberNet } from '../../../src/store/platform/members/member-net.js';
import { Gathering } from '../../../src/store/replica/gathering.js';

const HOST = '127.0.0.1';
const OK = '+OK\r\n';
const ASTERISK = 0x2a;

interface Received {
  readonly connection: Connection;
  readonly chunk: Buffer;
}

/** What has to happen before the requests of a turn are answered. */
type Step = (turn: readonly Received[], done: () => void) => void;

function requestsIn(chunk: Buffer): number {
  let requests = 0;
  for (let at = 0; at < chunk.length; at++) if (chunk[at] === ASTERISK) requests++;
  return requests;
}

function answer({ connection, chunk }: Received): void {
  connection.write(OK.repeat(requestsIn(chunk)));
}

function bytesOf(turn: readonly Received[]): Buffer {
  return Buffer.concat(turn.map(({ chunk }) => chunk));
}

function syncStep(path: string): Step {
  const file = openSync(path, 'a');
  return (turn, done) => {
    writeSync(file, bytesOf(turn));
    fdatasync(file, (error) => {
      if (error !== null) throw error;
      done();
    });
  };
}

function createMemberNet(): TlsMemberNet {
  return new TlsMemberNet({ key: systemKeys.create(), authorities: '' });
}

function roundTripStep(port: number): Step {
  let onAnswer = (): void => {};
  const other = createMemberNet().connect({ host: HOST, port }, () => {});
  other.onData(() => onAnswer());
  return (_, done) => {
    onAnswer = done;
    other.write('*');
  };
}

function replicationStep(sync: Step, ports: readonly string[]): Step {
  /** The number of requests sent, and the number synced on each of the three servers. */
  let sent = 0;
  const synced = [0, 0, 0];
  let onMajority: (() => void) | null = null;
  const note = (member: number, requests: number): void => {
    synced[member]! += requests;
    if (synced.filter((count) => count === sent).length < 2) return;
    onMajority?.();
    onMajority = null;
  };
  const others = ports.map((port, at) => {
    const other = createMemberNet().connect({ host: HOST, port: Number(port) }, () => {});
    other.onData((chunk) => note(at + 1, chunk.length / OK.length));
    return other;
  });
  return (turn, done) => {
    const bytes = bytesOf(turn);
    const requests = requestsIn(bytes);
    sent += requests;
    onMajority = done;
    for (const other of others) other.write(bytes);
    sync(turn, () => note(0, requests));
  };
}

/** Runs one step at a time. Without `gathering`, the next step starts as soon as possible. */
function batchedHandler(step: Step, gathering: Gathering | null): (received: Received) => void {
  let waiting: Received[] = [];
  let isBusy = false;
  let isScheduled = false;
  const schedule = (): void => {
    if (!isScheduled) setImmediate(next);
    isScheduled = true;
  };
  const next = (): void => {
    isScheduled = false;
    if (isBusy || waiting.length === 0) return;
    if (gathering?.awaitsMore(waiting.length, performance.now())) {
      schedule();
      return;
    }
    gathering?.close(waiting.length);
    const turn = waiting;
    waiting = [];
    isBusy = true;
    step(turn, () => {
      isBusy = false;
      turn.forEach(answer);
      schedule();
    });
  };
  return (received) => {
    waiting.push(received);
    schedule();
  };
}

const options = {
  log: { type: 'string' },
  ask: { type: 'string' },
  copy: { type: 'string', multiple: true },
  member: { type: 'boolean' },
} as const;
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const own = values.log
  ? syncStep(values.log)
  : values.ask
    ? roundTripStep(Number(values.ask))
    : null;
const step = own !== null && values.copy ? replicationStep(own, values.copy) : own;
const take = step === null ? answer : batchedHandler(step, values.ask ? new Gathering() : null);
const at = { host: HOST, port: Number(positionals[0]), failed: console.error };
await (values.member ? createMemberNet() : tcp).listen(at, (connection: Connection) => {
  connection.onData((chunk) => take({ connection, chunk }));
});
console.log('Listening');
