// Starts the supervisor's thread and calls it. In its own thread, the supervisor is unaffected by a
// test's fake timers, module mocks and synchronous calls.

import { Worker } from 'node:worker_threads';
import { OperationalError } from '../../base/errors.js';
import { packagePath } from '../../platform/process.js';
import {
  ERROR_CODE,
  type SupervisorCalls,
  type SupervisorReply,
  type SupervisorRequest,
} from './protocol.js';

export class SupervisorLink {
  readonly #thread: Worker;
  readonly #pendingCalls = new Map<number, (reply: SupervisorReply) => void>();
  #nextId = 0;
  #closedReason: string | null = null;
  #shutdown: Promise<void> | null = null;

  constructor() {
    // The nodes inherit this environment. Any other variable might be a setting, such as a route.
    const { PATH = '/usr/bin:/bin', TMPDIR = '', LD_LIBRARY_PATH = '' } = process.env;
    this.#thread = new Worker(packagePath('dist/testing/cluster/supervisor-thread.js'), {
      env: { PATH, TMPDIR, LD_LIBRARY_PATH },
      execArgv: [],
      resourceLimits: { maxYoungGenerationSizeMb: 2 },
    });
    this.#thread.on('message', (text: string) => this.#settle(JSON.parse(text)));
    this.#thread.on('error', (error: Error) =>
      this.#close(`the supervisor crashed: ${error.stack}`),
    );
    this.#thread.on('exit', () => this.#close('the cluster is stopped'));
  }

  async call<Method extends keyof SupervisorCalls>(
    method: Method,
    ...args: Parameters<SupervisorCalls[Method]>
  ): Promise<Awaited<ReturnType<SupervisorCalls[Method]>>> {
    if (this.#closedReason !== null) throw new OperationalError(ERROR_CODE, this.#closedReason);
    const id = this.#nextId++;
    this.#thread.postMessage({ id, method, args } satisfies SupervisorRequest);
    this.#thread.ref();
    const { result, error } = await new Promise<SupervisorReply>((resolve) => {
      this.#pendingCalls.set(id, resolve);
    });
    if (error !== undefined) throw new OperationalError(ERROR_CODE, error);
    return result as Awaited<ReturnType<SupervisorCalls[Method]>>;
  }

  stop(): Promise<void> {
    if (this.#closedReason !== null) return Promise.resolve();
    this.#shutdown ??= this.call('stop').finally(() => this.#thread.terminate());
    return this.#shutdown;
  }

  #settle(reply: SupervisorReply): void {
    this.#pendingCalls.get(reply.id)?.(reply);
    this.#pendingCalls.delete(reply.id);
    // A cluster that nobody stops must not keep the test runner alive.
    if (this.#pendingCalls.size === 0 && this.#shutdown === null) this.#thread.unref();
  }

  #close(reason: string): void {
    this.#closedReason ??= reason;
    for (const id of this.#pendingCalls.keys()) this.#settle({ id, error: reason });
  }
}
