// What the state machine of a release returned in the tests of this folder. These recordings,
// fixtures/VERSION-results.json.gz, let the tests guard old logs without a build of the release.
// `npm run tool -- record VERSION` runs the same tests on that build to write them.

import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { gunzipSync, gzipSync } from 'node:zlib';
import { onTestFinished } from 'vitest';
import { RELEASES, type Release } from '../../harness/releases.js';
import { fixturePath } from './fixtures.js';

/** The release whose results this run writes. Without it, a run compares this build's results. */
const RELEASE_TO_RECORD = process.env.HELIOS_RECORD;

interface Scenario {
  readonly values: Record<string, unknown>;
  /** One byte of each step's hash, in base64. It locates a difference that `checksum` proves. */
  readonly steps: string;
  readonly checksum: string;
}

/** The releases from `first` to `last` that this run covers. */
export function recordedReleases(first: Release, last = RELEASES.at(-1)!): Release[] {
  const releases = RELEASES.slice(RELEASES.indexOf(first), RELEASES.indexOf(last) + 1);
  return releases.filter((release) => release === (RELEASE_TO_RECORD ?? release));
}

function readScenarios(file: string): Record<string, Scenario> {
  return existsSync(file) ? JSON.parse(gunzipSync(readFileSync(file)).toString()) : {};
}

/** Writes or compares the results of one test. Create it inside the test. */
export class Recording {
  readonly isWriting = RELEASE_TO_RECORD !== undefined;
  readonly #release: Release;
  readonly #name: string;
  readonly #file: string;
  readonly #expected: Scenario | undefined;
  readonly #expectedSteps: Buffer;
  readonly #values: Record<string, unknown> = {};
  readonly #steps: number[] = [];
  readonly #checksum = createHash('sha256');

  /** `name` identifies the scenario among those of the release. */
  constructor(release: Release, name: string) {
    this.#release = release;
    this.#name = name;
    this.#file = fixturePath(`${release}-results.json.gz`);
    this.#expected = readScenarios(this.#file)[name];
    if (!this.isWriting && this.#expected === undefined) throw this.#error('nothing is recorded');
    this.#expectedSteps = Buffer.from(this.#expected?.steps ?? '', 'base64');
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') return;
      if (this.isWriting) this.#write();
      else this.#compareChecksum();
    });
  }

  /**
   * The value that `compute` had during the recording. Use it for calls that are drawn from the
   * command table, so that a new command or option does not change the scenario.
   */
  value<T>(name: string, compute: () => T): T {
    if (this.isWriting) this.#values[name] = compute();
    return (this.isWriting ? this.#values : this.#expected!.values)[name] as T;
  }

  /** Throws if the release had another result at this step. `action` describes the step. */
  step(action: string, result: string): void {
    const hash = createHash('sha256').update(result, 'latin1').digest();
    const expected = this.#expectedSteps[this.#steps.length];
    this.#steps.push(hash[0]!);
    this.#checksum.update(hash);
    if (this.isWriting || hash[0] === expected) return;
    const shown = JSON.stringify(result.slice(0, 500));
    throw this.#error(`step ${this.#steps.length} differs: ${action.slice(0, 500)} gives ${shown}`);
  }

  #write(): void {
    const scenarios = readScenarios(this.#file);
    scenarios[this.#name] = {
      values: this.#values,
      steps: Buffer.from(this.#steps).toString('base64'),
      checksum: this.#checksum.digest('hex'),
    };
    const sorted = Object.entries(scenarios).sort(([a], [b]) => (a < b ? -1 : 1));
    writeFileSync(this.#file, gzipSync(JSON.stringify(Object.fromEntries(sorted)), { level: 9 }));
  }

  #compareChecksum(): void {
    if (this.#checksum.digest('hex') === this.#expected!.checksum) return;
    throw this.#error('the checksum of all steps differs');
  }

  #error(problem: string): Error {
    return new Error(
      `${this.#release}, "${this.#name}": ${problem}\nA change to apply needs a feature gate. If ` +
        `you changed the test, run: npm run tool -- record ${this.#release} --only results`,
    );
  }
}
