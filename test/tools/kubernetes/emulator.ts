// Stands in for the scheduler, the kubelet and the cluster's DNS: runs the API server's pods as
// processes, reports their status, and publishes the records of headless Services.

import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DnsServer, type Zone } from '../../harness/dns-server.js';
import { run } from '../../harness/programs.js';
import { sleep } from '../../harness/waiting.js';
import type { RunEnvironment } from '../chaos/isolated-program.js';
import type { ControlPlane } from './control-plane.js';
import { type Manifest, ofKind, type PodSpec, type ServiceSpec } from './manifests.js';
import { Pod } from './pod.js';
import { PodSandbox } from './sandbox.js';

/** This process's address on the pod network. */
export const BRIDGE_ADDRESS = '10.77.0.254';

/** A pod that tolerates this taint can always be scheduled. */
export const TOLERATED_TAINT = 'spare-node';

const POLL_MS = 500;
/** Pods come first, so that the objects that they refer to are at least as new. */
const RESOURCES = {
  Pod: 'pods',
  Service: 'services',
  ConfigMap: 'configmaps',
  Secret: 'secrets?fieldSelector=type%3DOpaque',
  PersistentVolumeClaim: 'persistentvolumeclaims',
};

export class Emulator {
  /** Every pod that has been started, by UID. */
  readonly pods = new Map<string, Pod>();
  /** Pods with these names stay pending, unless they tolerate TOLERATED_TAINT. */
  readonly unschedulable = new Set<string>();
  readonly #api: ControlPlane;
  readonly #environment: RunEnvironment;
  readonly #reportedStates = new Map<Pod, string>();
  #objects: readonly Manifest[] = [];

  constructor(api: ControlPlane, environment: RunEnvironment) {
    this.#api = api;
    this.#environment = environment;
  }

  /**
   * Only inside the namespaces of chaos/isolation.ts: it replaces /etc/resolv.conf there, so that
   * this process resolves names like a pod in another namespace.
   */
  async start(): Promise<void> {
    const dns = await DnsServer.start({}, { host: BRIDGE_ADDRESS, port: 53 });
    const file = this.#resolverFile('elsewhere');
    const { code, output } = await run('mount', ['--bind', file, '/etc/resolv.conf']);
    if (code !== 0) throw new Error(output);
    void this.#poll(dns);
  }

  /** The pods to which a Service routes. */
  endpoints(namespace: string, name: string): Pod[] {
    const services = ofKind<ServiceSpec>(this.#objectsIn(namespace), 'Service');
    const spec = services.find(({ metadata }) => metadata.name === name)?.spec;
    if (spec?.selector === undefined) return [];
    const selector = Object.entries(spec.selector);
    return [...this.pods.values()].filter(({ plan, phase, isReady, isTerminating }) => {
      const { labels, namespace: own } = plan.manifest.metadata;
      const matches = own === namespace && selector.every(([key, text]) => labels?.[key] === text);
      const isListed = spec.publishNotReadyAddresses || (isReady && !isTerminating);
      return matches && phase === 'Running' && isListed;
    });
  }

  async #poll(dns: DnsServer): Promise<never> {
    // A missing volume or a conflict is retried in the next round.
    const note = (error: unknown): void =>
      appendFileSync(join(this.#environment.directory, 'emulator.log'), `${error}\n`);
    for (;;) {
      await this.#readObjects().catch(note);
      for (const pod of ofKind<PodSpec>(this.#objects, 'Pod')) await this.#sync(pod).catch(note);
      const zones = ofKind<ServiceSpec>(this.#objects, 'Service').map((each) =>
        this.#zonesOf(each),
      );
      for (const name of Object.keys(dns.zones)) delete dns.zones[name];
      Object.assign(dns.zones, ...zones);
      await sleep(POLL_MS);
    }
  }

  async #readObjects(): Promise<void> {
    const objects: Manifest[] = [];
    for (const [kind, resource] of Object.entries(RESOURCES)) {
      const { items } = JSON.parse(await this.#api.call('GET', `/api/v1/${resource}`));
      objects.push(...items.map((item: Manifest) => ({ ...item, kind })));
    }
    this.#objects = objects;
  }

  #objectsIn(namespace: string): Manifest[] {
    return this.#objects.filter(({ metadata }) => metadata.namespace === namespace);
  }

  async #sync(manifest: Manifest<PodSpec>): Promise<void> {
    const { name, namespace, uid = '', deletionTimestamp } = manifest.metadata;
    const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
    const pod = this.pods.get(uid);
    if (pod !== undefined) await this.#reportStatus(pod, path);
    if (deletionTimestamp !== undefined) {
      if (pod?.phase === 'Running') void pod.terminate();
      else await this.#api.call('DELETE', path, { gracePeriodSeconds: 0, preconditions: { uid } });
    } else if (pod !== undefined) {
      pod.plan.sandbox.updateVolumes();
    } else if (manifest.spec.nodeName !== undefined) {
      this.pods.set(uid, await this.#startPod(manifest));
    } else if (this.#isSchedulable(manifest)) {
      // Only a pod that is bound to a node is deleted gracefully.
      const binding = { metadata: { name, uid }, target: { name: 'emulated' } };
      await this.#api.call('POST', `${path}/binding`, binding);
    }
  }

  #isSchedulable({ metadata, spec }: Manifest<PodSpec>): boolean {
    const isTolerant = spec.tolerations?.some(({ key }) => key === TOLERATED_TAINT) ?? false;
    return isTolerant || !this.unschedulable.has(metadata.name);
  }

  async #reportStatus(pod: Pod, path: string): Promise<void> {
    const { phase, isReady, plan } = pod;
    const state = `${phase} ${isReady}`;
    if (this.#reportedStates.get(pod) === state) return;
    const conditions = [
      { type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: new Date() },
    ];
    await this.#api.call('PATCH', `${path}/status`, {
      metadata: { uid: plan.manifest.metadata.uid },
      status: { phase, conditions },
    });
    this.#reportedStates.set(pod, state);
  }

  async #startPod(manifest: Manifest<PodSpec>): Promise<Pod> {
    const { directory, network } = this.#environment;
    const { name, namespace = '' } = manifest.metadata;
    const sandbox = new PodSandbox(manifest, directory, () => this.#objectsIn(namespace));
    const number = this.pods.size + 1;
    await network.add(number);
    const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
    const resolver = [
      'unshare',
      '--mount',
      'sh',
      '-c',
      script,
      this.#resolverFile(namespace, number),
    ];
    return new Pod({
      manifest,
      sandbox,
      address: network.addressOf(number),
      prefix: [...network.prefix(number), ...resolver],
      logFile: join(directory, `${namespace}.${name}.log`),
    });
  }

  #resolverFile(namespace: string, number = 0): string {
    const file = join(this.#environment.directory, `resolv.conf.${number}`);
    const search = `search ${namespace}.svc.cluster.local svc.cluster.local cluster.local`;
    writeFileSync(file, `nameserver ${BRIDGE_ADDRESS}\n${search}\noptions ndots:5\n`);
    return file;
  }

  /** A Service with a cluster IP also resolves to its pods, since there is no kube-proxy. */
  #zonesOf({ metadata, spec }: Manifest<ServiceSpec>): Record<string, Zone> {
    const pods = this.endpoints(metadata.namespace!, metadata.name);
    if (pods.length === 0) return {};
    const domain = `${metadata.name}.${metadata.namespace}.svc.cluster.local`;
    const zones: Record<string, Zone> = {
      [domain]: { addresses: pods.map(({ plan }) => plan.address) },
    };
    const names = pods.map(({ name, plan: { address, manifest } }) => {
      const isGoverning = manifest.spec.subdomain === metadata.name;
      const own = `${isGoverning ? name : address.replaceAll('.', '-')}.${domain}`;
      zones[own] = { addresses: [address] };
      return own;
    });
    for (const { name, port } of spec.ports) {
      zones[`_${name}._tcp.${domain}`] = { srv: names.map((target) => [port, target]) };
    }
    return zones;
  }
}
