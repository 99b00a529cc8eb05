// Runs the real agent on a model host, as ssh would. The agent is bundled from its source, and gets
// only the modules that are listed here, so it cannot reach this machine's files or programs.

import * as buffer from 'node:buffer';
import * as crypto from 'node:crypto';
import { EventEmitter } from 'node:events';
import * as path from 'node:path';
import * as readline from 'node:readline';
import { PassThrough } from 'node:stream';
import timers from 'node:timers/promises';
import * as zlib from 'node:zlib';
import { build } from 'rolldown';
import type { Endpoint } from '../../../src/config/endpoint.js';
import type { DataPaths } from '../../../src/deploy/hosts/data-protocol.js';
import { packagePath } from '../../../src/platform/process.js';
import { DATA_FILE, summaryOf } from './data.js';
import { ModelFiles } from './file-system.js';
import type { ModelHost } from './host.js';
import { runOnHost } from './programs.js';
import type { ModelSite } from './site.js';

const { output } = await build({
  input: packagePath('src/deploy/agent/main.ts'),
  platform: 'node',
  external: /(?:data-summary|port-probe)\.js$/,
  output: { format: 'cjs' },
  write: false,
});
const runAgent = new Function('require', 'process', 'setInterval', 'Date', output[0].code);

/** Stands in for a socket, and for the output of a program. */
class ModelStream extends EventEmitter {
  setEncoding = () => this;
  setTimeout = () => this;
  destroy = () => this.emit('close');
  end = (text: string) => this.emit('data', text);
}

/** The child process of the workstation, and the agent at its other end. */
export class ModelSsh extends EventEmitter {
  readonly stdin = new PassThrough();
  readonly stdout = new PassThrough();
  readonly stderr = new ModelStream();
  readonly #host: ModelHost;
  readonly #files: ModelFiles;

  constructor(host: ModelHost) {
    super();
    const { site } = host;
    this.#host = host;
    this.#files = new ModelFiles(host.files.root);
    this.#files.umask = 0o077;
    this.#files.beforeChange = () => {
      if (!this.stdin.writableEnded && --site.changesLeft < 0) this.kill();
      if (!site.open.has(this)) throw new Error('killed');
    };
    site.open.add(this);
    this.stdin.once('data', () =>
      queueMicrotask(() => (host.sshStatus === 0 ? this.#start() : this.kill(host.sshStatus))),
    );
  }

  kill(status = 255): void {
    const { site } = this.#host;
    if (!site.open.delete(this)) return;
    if (this.#files.openFiles.size > 0) site.violations.push('the agent leaks a file');
    this.stdin.removeAllListeners('end');
    this.stderr.end('a banner\nthe last words');
    this.emit('close', status);
  }

  #start(): void {
    const files = this.#files;
    const process = Object.assign(new EventEmitter(), {
      stdin: this.stdin,
      stdout: this.stdout,
      env: {},
      chdir: () => {},
      setgroups: () => {},
      umask: (umask: number) => Object.assign(files, { umask }),
      setuid: (uid: number) => Object.assign(files, { uid }),
      setgid: (gid: number) => Object.assign(files, { gid }),
      getuid: () => files.uid,
      exit: (status: number) => this.kill(status),
    });
    const repeat = (run: () => void, ms: number): void => {
      const timer = setInterval(run, ms);
      this.on('close', () => clearInterval(timer));
    };
    const modules = this.#modules();
    const require = (name: string) => modules[path.basename(name).replace('node:', '')];
    this.stdout.write('Welcome!\nA login script prints this');
    runAgent(require, process, repeat, { now: () => this.#host.now });
  }

  #modules(): Record<string, object> {
    const host = this.#host;
    const opened: number[] = [];
    const closePorts = () => opened.splice(0).map((port) => host.ports.delete(port));
    this.on('close', closePorts);
    return {
      buffer,
      crypto,
      path,
      readline,
      zlib,
      promises: timers,
      fs: this.#files,
      os: { freemem: () => host.freeMemory },
      child_process: { spawn: this.#spawn },
      net: this.#abstractSockets(),
      'data-summary.js': {
        summarizeData: ({ data }: DataPaths) => summaryOf(host.files.text(`${data}/${DATA_FILE}`)),
      },
      'port-probe.js': {
        probePort: (at: Endpoint, greeting: string) => probe(host.site, at, greeting),
        closePorts,
        openPort({ port }: Endpoint, greeting: string) {
          if (listenerAt(host, port) !== undefined) return 'EADDRINUSE';
          host.ports.set(port, greeting);
          opened.push(port);
          return '';
        },
      },
    };
  }

  readonly #spawn = (program: string, args: string[], { env }: { env?: NodeJS.ProcessEnv }) => {
    if (/^(?:daemon-reload|reload|restart|stop|enable)$/.test(args[0]!)) {
      try {
        this.#files.beforeChange();
      } catch {
        return { stdout: new ModelStream(), stderr: new ModelStream(), on: () => {} };
      }
    }
    const streams = { stdout: new ModelStream(), stderr: new ModelStream() };
    const child = Object.assign(new EventEmitter(), streams);
    void runOnHost(this.#host, this.#files.uid, [program, ...args], env).then((result) => {
      child.stdout.end(`${result.out}\n`);
      child.stderr.end(result.error);
      child.emit('close', result.status, null);
    });
    return child;
  };

  #abstractSockets(): object {
    const { locks } = this.#host;
    return {
      createServer: (serve: (socket: object) => void) => {
        const server = new EventEmitter();
        const listen = (name: string, done: () => void) => {
          if (locks.has(name)) return server.emit('error');
          locks.set(name, serve);
          this.on('close', () => locks.delete(name));
          return done();
        };
        return Object.assign(server, { listen });
      },
      connect(name: string) {
        const socket = new ModelStream();
        queueMicrotask(() => locks.get(name)!(socket));
        return socket;
      },
    };
  }
}

function listenerAt(host: ModelHost, port: number): string | undefined {
  const isStorePort = host.store !== undefined && [6379, 7000, 8443].includes(port);
  return isStorePort ? 'the store' : host.ports.get(port);
}

export function probe(site: ModelSite, { host, port }: Endpoint, greeting: string): string {
  if (site.host(host).firewalled.has(port)) return 'timed out';
  const answer = listenerAt(site.host(host), port);
  if (answer === undefined) return 'ECONNREFUSED';
  return answer === (greeting || 'the store') ? '' : 'another program';
}
