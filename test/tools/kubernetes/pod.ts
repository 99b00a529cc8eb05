// A pod: the processes of its containers in a network namespace of their own, with the probes, the
// preStop hook and the signals that its manifest asks for.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { type ProcessResult, run } from '../../harness/programs.js';
import { sleep } from '../../harness/waiting.js';
import type { Container, Manifest, PodSpec, Probe } from './manifests.js';
import type { PodSandbox } from './sandbox.js';

export interface PodPlan {
  readonly manifest: Manifest<PodSpec>;
  readonly sandbox: PodSandbox;
  /** The pod's IP address. A replacement pod gets a new one. */
  readonly address: string;
  /** Command prefix that runs a program with the pod's network and resolver. */
  readonly prefix: readonly string[];
  readonly logFile: string;
}

const RESTART_DELAY_MS = 1000;

export class Pod {
  readonly plan: PodPlan;
  readonly name: string;
  phase: 'Running' | 'Succeeded' | 'Failed' = 'Running';
  isReady = false;
  isTerminating = false;
  /** Container restarts after an exit or a failed liveness probe. */
  restarts = 0;
  #child: ChildProcess | null = null;
  readonly #container: Container;

  constructor(plan: PodPlan) {
    this.plan = plan;
    this.name = plan.manifest.metadata.name;
    [this.#container] = plan.manifest.spec.containers;
    void this.#supervise();
  }

  get log(): string {
    return readFileSync(this.plan.logFile, 'utf8');
  }

  /** Kills the container, which then restarts unless the pod is terminating. */
  crash(): void {
    this.#child?.kill('SIGKILL');
  }

  /** Like `kubectl exec`. */
  exec(...command: string[]): Promise<ProcessResult> {
    const [program, ...args] = this.#commandLine({ ...this.#container, command, args: [] });
    return run(program!, args);
  }

  async terminate(): Promise<void> {
    if (this.isTerminating) return;
    this.isTerminating = true;
    setTimeout(() => this.crash(), this.plan.manifest.spec.terminationGracePeriodSeconds * 1000);
    const hook = this.#container.lifecycle?.preStop.exec.command;
    if (hook !== undefined) await run(hook[0]!, hook.slice(1));
    this.#child?.kill('SIGTERM');
  }

  async #supervise(): Promise<void> {
    const { initContainers = [], restartPolicy } = this.plan.manifest.spec;
    for (const container of initContainers) {
      while (!this.isTerminating && !(await this.#run(container))) await this.#backOff();
    }
    void this.#watch(this.#container.readinessProbe, (passes) => {
      this.isReady = passes;
    });
    void this.#watch(this.#container.livenessProbe, (passes) => {
      if (!passes) this.crash();
    });
    let isClean = false;
    while (!this.isTerminating) {
      isClean = await this.#run(this.#container);
      this.isReady = false;
      if (restartPolicy === 'Never' || this.isTerminating) break;
      await this.#backOff();
    }
    this.phase = isClean ? 'Succeeded' : 'Failed';
  }

  async #backOff(): Promise<void> {
    this.restarts += 1;
    await sleep(RESTART_DELAY_MS);
  }

  /** True if the container exits with status 0. */
  async #run(container: Container): Promise<boolean> {
    const [program, ...args] = this.#commandLine(container);
    const log = openSync(this.plan.logFile, 'a');
    this.#child = spawn(program!, args, { stdio: ['ignore', log, log] });
    closeSync(log);
    const [code] = await once(this.#child, 'exit');
    return code === 0;
  }

  #commandLine(container: Container): string[] {
    const { argv, env, cwd } = this.plan.sandbox.processOf(container);
    const variables = Object.entries({ PATH: process.env.PATH, ...env }).map((pair) =>
      pair.join('='),
    );
    return [...this.plan.prefix, 'env', '-i', '-C', cwd, ...variables, ...argv];
  }

  async #watch(probe: Probe | undefined, report: (passes: boolean) => void): Promise<void> {
    if (probe === undefined) return;
    const { httpGet, periodSeconds, timeoutSeconds = 1, failureThreshold } = probe;
    const { containerPort } = this.#container.ports!.find(({ name }) => name === httpGet.port)!;
    const url = `http://${this.plan.address}:${containerPort}${httpGet.path}`;
    let failures = 0;
    while (!this.isTerminating) {
      const signal = AbortSignal.timeout(timeoutSeconds * 1000);
      const passes = await fetch(url, { signal }).then(
        ({ ok, body }) => body!.cancel().then(() => ok),
        () => false,
      );
      failures = passes ? 0 : failures + 1;
      if (passes || failures === failureThreshold) report(passes);
      await sleep(periodSeconds * 1000);
    }
  }
}
