// One Kubernetes namespace with restricted pod security, and an operator's commands in it.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { REPOSITORY } from '../../harness/repository.js';
import { eventually, sleep } from '../../harness/waiting.js';
import type { ControlPlane } from './control-plane.js';
import type { Emulator } from './emulator.js';
import { type Strings, secretManifest } from './manifests.js';
import type { Pod } from './pod.js';

export const CHART = join(REPOSITORY, 'cluster-configs/helm');

const WAIT_MS_MAX = 300_000;

/** Like eventually(), for checks that start a program. */
export function slowly(what: string, check: () => Promise<unknown>): Promise<unknown> {
  return eventually(what, () => sleep(1000).then(check), WAIT_MS_MAX);
}

export class Site {
  readonly api: ControlPlane;
  readonly emulator: Emulator;
  readonly namespace: string;
  readonly domain: string;

  constructor(api: ControlPlane, emulator: Emulator, namespace: string) {
    this.api = api;
    this.emulator = emulator;
    this.namespace = namespace;
    this.domain = `${namespace}.svc.cluster.local`;
  }

  async create(): Promise<void> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await this.api.call('POST', '/api/v1/namespaces', {
      metadata: { name: this.namespace, labels },
    });
    await slowly('the service account exists', () => this.kubectl('get serviceaccount default'));
    await assert.rejects(this.kubectl('run root --image=helios'), /violates PodSecurity/);
  }

  kubectl(command: string, input = ''): Promise<string> {
    return this.api.run('kubectl', ['-n', this.namespace, ...command.split(' ')], input);
  }

  /** Runs a command on the release "helios". With values, it also passes the chart. */
  helm(command: string, values?: object, chart = CHART): Promise<string> {
    const source = values === undefined ? [] : [chart, '--values=-'];
    const args = ['-n', this.namespace, ...command.split(' '), 'helios', ...source];
    return this.api.run(
      'helm',
      args,
      JSON.stringify({ image: { repository: 'helios' }, ...values }),
    );
  }

  async writeSecret(name: string, files: Strings): Promise<void> {
    await this.kubectl('apply -f -', JSON.stringify(secretManifest(name, files)));
  }

  async password(): Promise<string> {
    return atob(await this.kubectl('get secret helios -o jsonpath={.data.password}'));
  }

  /** All pods that have run here, oldest first. */
  get pods(): Pod[] {
    return [...this.emulator.pods.values()].filter(
      ({ plan }) => plan.manifest.metadata.namespace === this.namespace,
    );
  }

  /** The newest pod whose name starts with `prefix`. */
  pod(prefix: string): Pod {
    return this.pods.findLast(({ name }) => name.startsWith(prefix))!;
  }

  endpoints(service: string): Pod[] {
    return this.emulator.endpoints(this.namespace, service);
  }

  /** Runs helios-cli in a store pod. Rejects if it fails. */
  async cli(...args: string[]): Promise<string> {
    const { code, output } = await this.endpoints('helios')[0]!.exec('bin/helios-cli', ...args);
    assert.equal(code, 0, output);
    return output;
  }

  async members(): Promise<Strings[]> {
    return JSON.parse(await this.cli('--json', 'listpeers'));
  }

  /** Waits until there are exactly `count` store pods, and all are ready and vote. */
  async settle(count: number): Promise<void> {
    await slowly(`${count} voters`, async () => {
      assert.equal(this.endpoints('helios-members').length, count);
      assert.equal(this.endpoints('helios').length, count);
      const votes = (await this.members()).map(({ role }) => role !== 'learner');
      assert.deepEqual(votes, Array(count).fill(true));
    });
  }

  async stopped(): Promise<void> {
    await slowly('all pods stop', async () => this.pods.every(({ phase }) => phase !== 'Running'));
  }
}
