// Puts Helios and Valkey into the same bad states.

import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import { RawClient } from '../../harness/raw-client.js';
import { type Command, type Reply, RespClient, ServerError } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import {
  type BadState,
  initialData,
  isImport,
  isImported,
  PREFIX,
  type Request,
} from './scenario.js';

export const USER = 'app';
const ALL_RIGHTS = ['ACL', 'SETUSER', USER, 'reset', 'on', 'nopass', '~*', '+@all'];
const FOREVER_MS = '600000';
const TIMEOUT_MS = 60_000;
/** A store is full while this key is in it, whatever a scenario deletes. */
const BALLAST = ['SETRANGE', 'ballast', String(2 ** 20), 'x'];
const READERS: Readonly<Record<string, (key: string) => Command>> = {
  string: (key) => ['GET', key],
  list: (key) => ['LRANGE', key, '0', '-1'],
  hash: (key) => ['HGETALL', key],
  zset: (key) => ['ZRANGE', key, '0', '-1'],
  stream: (key) => ['XRANGE', key, '-', '+'],
};

function connect(port: number): Promise<RespClient> {
  return RespClient.connect('127.0.0.1', port, TIMEOUT_MS);
}

export abstract class ComparedServer {
  /** The port of the scenario's client. */
  readonly port: number;
  /** The current state. */
  state: BadState = 'healthy';
  /** Connected to the leader. */
  protected readonly admin: RespClient;
  /** Connected to `port`. */
  protected readonly local: RespClient;

  constructor(port: number, admin: RespClient, local: RespClient) {
    this.port = port;
    this.admin = admin;
    this.local = local;
  }

  /** Runs a command that passes a pause of all commands. */
  protected abstract callInPause(command: Command): Promise<unknown>;
  protected abstract beginImport(prefixes: readonly string[], data: Command[]): Promise<void>;
  protected abstract endImport(): Promise<void>;
  /** Call before a request is sent. */
  abstract prepareFor(request: Request): Promise<void>;

  async reset(): Promise<void> {
    await this.end();
    await this.#run(['FLUSHALL'], ALL_RIGHTS, ...initialData(PREFIX), ...initialData('b:'));
  }

  async begin(state: BadState): Promise<void> {
    if (state === 'writes paused') await this.#run(['CLIENT', 'PAUSE', FOREVER_MS, 'WRITE']);
    if (state === 'all paused') await this.admin.call(['CLIENT', 'PAUSE', FOREVER_MS, 'ALL']);
    if (state === 'writes forbidden') await this.#run(['ACL', 'SETUSER', USER, '-@write']);
    if (state === 'prefix forbidden')
      await this.#run(['ACL', 'SETUSER', USER, 'resetkeys', '~b:*']);
    if (state === 'user deleted') await this.#run(['ACL', 'DELUSER', USER]);
    if (state === 'full') await this.#fill();
    if (isImport(state)) await this.#import(state === 'prefix imported' ? [PREFIX] : []);
    this.state = state;
  }

  async end(): Promise<void> {
    const { state } = this;
    this.state = 'healthy';
    if (state.endsWith('paused')) await this.callInPause(['CLIENT', 'UNPAUSE']);
    if (state.endsWith('forbidden')) await this.#run(['ACL', 'SETUSER', USER, '~*', '+@all']);
    if (isImport(state)) await this.endImport();
    if (state !== 'full') return;
    await this.#run(['CONFIG', 'SET', 'maxmemory', '0'], ['DEL', 'ballast']);
    await eventually('the store has room', async () => !(await this.#isFull()));
  }

  /** Runs commands at the leader, and waits until the client's node has applied them. */
  async #run(...commands: Command[]): Promise<void> {
    await Promise.all(commands.map((command) => this.admin.call(command)));
    await this.local.call(['DBSIZE']);
  }

  async #fill(): Promise<void> {
    await this.#run(BALLAST);
    const used = Number(parseInfo(String(await this.admin.call(['INFO', 'memory']))).used_memory);
    await this.#run(['CONFIG', 'SET', 'maxmemory', String(used - 2 ** 19)]);
    await eventually('the store is full', () => this.#isFull());
  }

  async #isFull(): Promise<boolean> {
    const probe = [['MULTI'], ['SET', 'probe', ''], ['DISCARD']];
    await this.admin.call(['PUBLISH', 'probe', '']);
    await this.local.call(['DBSIZE']);
    const results = await Promise.allSettled(probe.map((command) => this.local.call(command)));
    return results[1]!.status === 'rejected';
  }

  async #import(prefixes: readonly string[]): Promise<void> {
    const keys = (await this.admin.call(['KEYS', `${prefixes[0] ?? ''}*`])) as string[];
    await this.#run(['DEL', 'none', ...keys]);
    const data = (prefixes.length > 0 ? prefixes : [PREFIX, 'b:']).flatMap(initialData);
    await this.beginImport(prefixes, data);
    await this.local.call(['DBSIZE']);
  }

  /** A write of another client, which the state may refuse. */
  async writeAsOther({ args }: Request): Promise<void> {
    await this.admin.call(args).catch((error) => {
      if (!(error instanceof ServerError)) throw error;
    });
    await this.local.call(['DBSIZE']);
  }

  async kill(id: string): Promise<void> {
    await this.admin.call(['CLIENT', 'KILL', 'ID', id]);
  }

  /** Lets the event loop of the server turn often enough to read and answer what has arrived. */
  async turn(): Promise<void> {
    for (let count = 0; count < 4; count++)
      await this.callInPause(['CLIENT', 'PAUSE', '0', 'WRITE']);
  }

  /** The flags of a connection in CLIENT LIST; null if the server has closed it. */
  async flagsOf(id: string): Promise<string | null> {
    const line = String(await this.local.call(['CLIENT', 'LIST', 'ID', id]));
    return / flags=(\w+)/.exec(line)?.[1] ?? null;
  }

  async data(): Promise<string> {
    // This write follows those that the node has proposed for the client.
    await this.local.call(['PUBLISH', 'probe', '']);
    const keys = ((await this.local.call(['KEYS', '?:*'])) as string[]).toSorted();
    const describe = async (key: string): Promise<string> => {
      const type = String(await this.local.call(['TYPE', key]));
      const value: Reply[] = [await this.local.call(READERS[type]?.(key) ?? ['EXISTS', key])];
      if (type === 'stream') value.push(await this.local.call(['XPENDING', key, 'g']));
      return `${key}=${value.flat(3).join()}`;
    };
    return (await Promise.all(keys.map(describe))).join(' ');
  }

  close(): void {
    this.admin.close();
    this.local.close();
  }
}

export class ComparedHelios extends ComparedServer {
  static async connect(port: number, leaderPort: number): Promise<ComparedHelios> {
    return new ComparedHelios(port, await connect(leaderPort), await connect(port));
  }

  protected callInPause(command: Command): Promise<unknown> {
    return this.local.call(command);
  }

  protected async beginImport(prefixes: readonly string[], data: Command[]): Promise<void> {
    const words = data.flatMap((command) => ['0', String(command.length), ...command]);
    await this.admin.call(['IMPORT', 'PART', 'id', 'source', '0', ...prefixes]);
    await this.admin.call(['IMPORT', 'APPLY', 'id', '0', '1', '0', ...words]);
    await this.admin.call(['IMPORT', 'FOLLOW', 'id', 'stream', '1']);
  }

  protected async endImport(): Promise<void> {
    await this.local.call(['IMPORT', 'END', 'id', '1']);
  }

  async prepareFor(): Promise<void> {}
}

/** During an import, Valkey is a read-only replica for each request that writes an imported key. */
export class ComparedValkey extends ComparedServer {
  /** Valkey never pauses a connection that runs MONITOR. */
  readonly #monitor = new RawClient(this.port).lines('MONITOR');
  readonly #primaryPort: number;
  #calls = 0;

  constructor(port: number, admin: RespClient, primaryPort: number) {
    super(port, admin, admin);
    this.#primaryPort = primaryPort;
  }

  /** `primaryPort` accepts connections and never answers. */
  static async connect(port: number, primaryPort: number): Promise<ComparedValkey> {
    return new ComparedValkey(port, await connect(port), primaryPort);
  }

  protected async callInPause(command: Command): Promise<void> {
    const mark = `call-${++this.#calls}`;
    this.#monitor.lines(command.join(' '), `ECHO ${mark}`);
    const received = await this.#monitor.answer(new RegExp(`\\n${mark}\\r`));
    await this.#monitor.expect(received);
  }

  protected async beginImport(_prefixes: readonly string[], data: Command[]): Promise<void> {
    // In one step, as a batch of an import is.
    await this.admin.transaction(data);
  }

  protected async endImport(): Promise<void> {
    await this.admin.call(['REPLICAOF', 'NO', 'ONE']);
  }

  async prepareFor(request: Request): Promise<void> {
    if (!isImport(this.state)) return;
    const primary = ['127.0.0.1', String(this.#primaryPort)];
    await this.admin.call([
      'REPLICAOF',
      ...(isImported(this.state, request) ? primary : ['NO', 'ONE']),
    ]);
  }

  override close(): void {
    super.close();
    this.#monitor.destroy();
  }
}
