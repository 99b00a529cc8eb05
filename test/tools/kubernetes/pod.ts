// A pod: the process of its container in a network namespace of its own, with the probes, the
// preStop hook and the signals that its manifest asks for.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../../harness/repository.js';
import { sleep } from '../../harness/waiting.js';
import type { Network } from '../chaos/cluster/network.js';
import type { Container, Probe, Workload } from './manifests.js';

export const NAMESPACE = 'mail';

export interface PodPlan {
  readonly name: string;
  readonly workload: Workload;
  /** The pod's IP address. A replacement pod gets a new one. */
  readonly address: string;
  /** Command prefix that runs a program in the pod's network namespace. */
  readonly prefix: ReturnType<Network['prefix']>;
  /** Host directories by mount path. */
  readonly volumes: Readonly<Record<string, string>>;
  /** The contents of the Kubernetes Secret. */
  readonly secret: Readonly<Record<string, string>>;
  readonly logFile: string;
  /** Called when the pod's readiness changes. */
  readonly onChange: () => void;
}

export class Pod {
  readonly plan: PodPlan;
  isReady = false;
  /** True while the pod is terminating. */
  isTerminating = false;
  /** Container restarts after an exit or a failed liveness probe. */
  restarts = 0;
  #child: ChildProcess;
  readonly #container: Container;

  constructor(plan: PodPlan) {
    this.plan = plan;
    [this.#container] = plan.workload.spec.template.spec.containers;
    this.#child = this.#run();
    void this.#watch(this.#container.readinessProbe, (passes) => this.#setReady(passes));
    void this.#watch(this.#container.livenessProbe, (passes) => {
      if (!passes) this.#child.kill('SIGKILL');
    });
  }

  portOf(name: string): number {
    return this.#container.ports.find((port) => port.name === name)!.containerPort;
  }

  /** Kills the container, which then restarts. */
  crash(): void {
    this.#child.kill('SIGKILL');
  }

  /** Deletes the pod. False if it had to be killed. */
  async remove(): Promise<boolean> {
    this.isTerminating = true;
    this.plan.onChange();
    const ended = once(this.#child, 'exit');
    const seconds = this.plan.workload.spec.template.spec.terminationGracePeriodSeconds;
    const kill = setTimeout(() => this.#child.kill('SIGKILL'), seconds * 1000);
    const [program = '', ...args] = this.#container.lifecycle.preStop.exec.command;
    await once(spawn(program, args), 'exit');
    this.#child.kill('SIGTERM');
    const [, signal] = (await ended) as [number | null, string | null];
    clearTimeout(kill);
    return signal === null;
  }

  #run(): ChildProcess {
    const { prefix, logFile } = this.plan;
    const variables = this.#variables();
    const expand = (text: string): string => this.#toHostPaths(expandVariables(text, variables));
    const { command = ['bin/helios-atlasd'], args } = this.#container;
    const [program = '', ...more] = [...prefix, join(REPOSITORY, command[0]!), ...args.map(expand)];
    const env = Object.fromEntries([...variables].map(([name, text]) => [name, expand(text)]));
    const log = openSync(logFile, 'a');
    const child = spawn(program, more, {
      env: { PATH: process.env.PATH, ...env },
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    child.once('exit', () => {
      this.#setReady(false);
      if (this.isTerminating) return;
      this.restarts += 1;
      this.#child = this.#run();
    });
    return child;
  }

  #variables(): Map<string, string> {
    const variables = new Map<string, string>();
    for (const { name, value, valueFrom } of this.#container.env) {
      const path = valueFrom?.fieldRef?.fieldPath;
      const field = path === 'metadata.name' ? this.plan.name : NAMESPACE;
      const key = valueFrom?.secretKeyRef?.key;
      const text = value ?? (key === undefined ? field : this.plan.secret[key]!);
      variables.set(name, expandVariables(text, variables));
    }
    return variables;
  }

  #toHostPaths(text: string): string {
    return Object.entries(this.plan.volumes).reduce(
      (result, [path, directory]) => result.replace(path, directory),
      text,
    );
  }

  #setReady(isReady: boolean): void {
    if (this.isReady === isReady) return;
    this.isReady = isReady;
    this.plan.onChange();
  }

  async #watch(probe: Probe, result: (passes: boolean) => void): Promise<void> {
    const { httpGet, periodSeconds, timeoutSeconds = 1, failureThreshold } = probe;
    const url = `http://${this.plan.address}:${this.portOf(httpGet.port)}${httpGet.path}`;
    let failures = 0;
    while (!this.isTerminating) {
      const signal = AbortSignal.timeout(timeoutSeconds * 1000);
      const passes = await fetch(url, { signal }).then(
        ({ ok, body }) => body!.cancel().then(() => ok),
        () => false,
      );
      failures = passes ? 0 : failures + 1;
      if (passes) result(true);
      else if (failures === failureThreshold) result(false);
      await sleep(periodSeconds * 1000);
    }
  }
}

/** Expands `$(NAME)` references to previously defined variables. */
function expandVariables(text: string, variables: ReadonlyMap<string, string>): string {
  return text.replace(/\$\((\w+)\)/g, (all, name: string) => variables.get(name) ?? all);
}
