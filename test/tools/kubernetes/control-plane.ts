// A real Kubernetes API server and controller manager on loopback. Use it only inside the
// namespaces of chaos/isolation.ts, which free its fixed ports and stop its processes.

import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { certificate } from '../../harness/certificates.js';
import { run } from '../../harness/programs.js';
import { eventually } from '../../harness/waiting.js';

export const PROGRAMS = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl', 'helm'];

const SERVER = 'https://127.0.0.1:6443';
const ETCD = 'http://127.0.0.1:2379';
/** There is no Node, so the controllers that would delete its pods stay off. */
const CONTROLLERS =
  'statefulset,deployment,replicaset,job,disruption,garbagecollector,serviceaccount,pvc-protection,resourcequota';
const COMMAND_MS_MAX = 360_000;

export class ControlPlane {
  readonly #directory: string;
  readonly #token = randomUUID();
  #agent: Agent | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async start(): Promise<void> {
    const { cert, key } = certificate(this.#directory, 'apiserver');
    this.#agent = new Agent({ ca: readFileSync(cert), keepAlive: true });
    writeFileSync(this.#path('tokens'), `${this.#token},admin,1,system:masters\n`);
    const config = {
      clusters: [{ name: 'drill', cluster: { server: SERVER, 'certificate-authority': cert } }],
      users: [{ name: 'admin', user: { token: this.#token } }],
      contexts: [{ name: 'drill', context: { cluster: 'drill', user: 'admin' } }],
      'current-context': 'drill',
    };
    writeFileSync(this.#path('kubeconfig'), JSON.stringify(config), { mode: 0o600 });
    this.#launch('etcd', [
      `--data-dir=${this.#path('etcd')}`,
      `--listen-client-urls=${ETCD}`,
      `--advertise-client-urls=${ETCD}`,
      '--unsafe-no-fsync',
    ]);
    this.#launch('kube-apiserver', [
      `--etcd-servers=${ETCD}`,
      '--bind-address=127.0.0.1',
      '--advertise-address=127.0.0.1',
      '--endpoint-reconciler-type=none',
      `--tls-cert-file=${cert}`,
      `--tls-private-key-file=${key}`,
      `--token-auth-file=${this.#path('tokens')}`,
      `--service-account-key-file=${cert}`,
      `--service-account-signing-key-file=${key}`,
      `--service-account-issuer=${SERVER}`,
      '--service-cluster-ip-range=10.96.0.0/24',
    ]);
    await eventually('the API server is ready', () => this.call('GET', '/readyz'), 180_000);
    this.#launch('kube-controller-manager', [
      `--kubeconfig=${this.#path('kubeconfig')}`,
      `--controllers=${CONTROLLERS}`,
      '--secure-port=0',
      '--leader-elect=false',
    ]);
  }

  /** Returns the body of the response. Rejects unless the request succeeds. */
  async call(method: string, path: string, body?: object): Promise<string> {
    const payload = body === undefined ? '' : JSON.stringify(body);
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'content-length': Buffer.byteLength(payload),
    };
    const sent = request(SERVER + path, { method, headers, agent: this.#agent }).end(payload);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const answer = await text(response);
    if (response.statusCode! >= 300) throw new Error(`${method} ${path}: ${answer}`);
    return answer;
  }

  /** Returns the output. Rejects with it if the program fails. */
  async run(program: 'helm' | 'kubectl', args: readonly string[], input = ''): Promise<string> {
    const env = { KUBECONFIG: this.#path('kubeconfig'), HOME: this.#directory };
    const { code, output } = await run(program, args, { env, input, msMax: COMMAND_MS_MAX });
    if (code !== 0) throw new Error(`${program} ${args.join(' ')}: ${output}`);
    return output;
  }

  #launch(program: string, args: readonly string[]): void {
    const log = openSync(this.#path(`${program}.log`), 'a');
    spawn(program, args, { stdio: ['ignore', log, log] });
    closeSync(log);
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}
