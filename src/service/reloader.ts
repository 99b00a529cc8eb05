// Runs a daemon's reloads and records their result. It also polls the certificate files, because
// Kubernetes and certbot replace them without a signal. That loads only the certificates: an edit
// of the configuration file may be unfinished, and must not hold up a renewal.

import { OperationalError } from '../base/errors.js';
import type { ConfigStatus } from '../base/reports/config-status.js';
import { ConfigError } from '../config/problem.js';
import type { SettingSource } from '../config/sources.js';
import type { Logger } from '../observe/logger.js';
import {
  type CertificateFiles,
  certificateFilesProblem,
  fileDigest,
  fileStamp,
  pathsOf,
  UNREADABLE,
} from '../platform/network/credential-files.js';
import type { Clock, Timer } from '../platform/time/clock.js';

export interface CredentialFiles {
  readonly certificates: readonly CertificateFiles[];
  readonly secrets: readonly string[];
}

/** A configuration that has been read, but not applied. */
export interface PreparedReload<Report> {
  readonly files: CredentialFiles;
  readonly apply: () => { readonly report: Report; readonly needsRestart: readonly string[] };
}

/** The functions throw an OperationalError, and change nothing, if a file is invalid. */
interface ReloaderOptions<Report> {
  readonly clock: Clock;
  readonly log: Logger;
  /** The files of the running configuration. */
  readonly files: () => CredentialFiles;
  readonly prepare: () => PreparedReload<Report>;
  readonly reloadCertificates: () => void;
  /** A changed secret file causes a full reload. By default it is only reported. */
  readonly followsSecrets?: boolean;
  /** If set, the status lists the settings that were edited in this file, until a reload. */
  readonly configFile?: { readonly path: string; readonly edits: () => readonly string[] } | null;
}

type Digests = ReadonlyMap<string, string>;

const POLL_MS = 2_000;

export function secretFilesOf(origins: Readonly<Record<string, SettingSource>>): string[] {
  return Object.values(origins).flatMap(({ file }) => file ?? []);
}

export function certificateProblems(files: readonly CertificateFiles[], now: number): string[] {
  return [...new Set(files.flatMap((each) => certificateFilesProblem(each, now) ?? []))];
}

export class Reloader<Report> {
  readonly #options: ReloaderOptions<Report>;
  #readAt: number;
  #reloadError = '';
  #certificateError = '';
  #needsRestart: readonly string[] = [];
  #needsReload: readonly string[] = [];
  #unloadedEdits: readonly string[] = [];
  #loadedConfig: Digests;
  #loadedCertificates: Digests;
  #loadedSecrets: Digests;
  /** The certificates that made the last reload fail. It is retried once they are usable. */
  #awaitedCertificates: readonly CertificateFiles[] = [];
  #stamps = '';
  #isCheckDue = false;
  #isPolling = false;
  #timer: Timer | null = null;

  /** Takes the present contents of the files as those that the daemon has loaded. */
  constructor(options: ReloaderOptions<Report>) {
    const { certificates, secrets } = options.files();
    this.#options = options;
    this.#readAt = options.clock.now();
    this.#loadedCertificates = digestsOf(certificates.flatMap(pathsOf));
    this.#loadedSecrets = digestsOf(secrets);
    this.#loadedConfig = digestsOf(this.#configPaths);
  }

  get #configPaths(): string[] {
    return this.#options.configFile ? [this.#options.configFile.path] : [];
  }

  get status(): ConfigStatus {
    return {
      readAt: this.#readAt,
      reloadError: this.#reloadError || this.#certificateError,
      needsRestart: this.#needsRestart,
      needsReload: [...this.#needsReload, ...this.#unloadedEdits],
      overridden: [],
    };
  }

  /** Starts polling. A certificate that is not valid yet only warns: there is no other one. */
  start(): void {
    const { clock, log, files } = this.#options;
    for (const what of certificateProblems(files().certificates, clock.now())) {
      log.warn('Needs attention', { what });
    }
    this.#timer = clock.every(POLL_MS, () => void this.#poll(), 'shared');
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Reloads everything. Throws an OperationalError, and changes nothing, if a file is invalid. */
  reload(): Report {
    this.#readAt = this.#options.clock.now();
    this.#awaitedCertificates = [];
    try {
      const config = digestsOf(this.#configPaths);
      const { files, apply } = this.#options.prepare();
      const secrets = digestsOf(files.secrets);
      this.#awaitedCertificates = files.certificates;
      const certificates = this.#verify(files.certificates);
      this.#awaitedCertificates = [];
      const { report, needsRestart } = apply();
      this.#loadedCertificates = certificates;
      this.#loadedSecrets = secrets;
      this.#needsRestart = needsRestart;
      this.#needsReload = [];
      this.#loadedConfig = config;
      this.#unloadedEdits = [];
      this.#reloadError = '';
      this.#certificateError = '';
      return report;
    } catch (error) {
      if (error instanceof OperationalError) this.#reloadError = error.message;
      throw error;
    }
  }

  /** Records that loading a certificate failed after the reload had returned. */
  noteCertificateFailure(problem: string): void {
    this.#certificateError = problem;
    this.#loadedCertificates = new Map();
  }

  async #poll(): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    const { certificates, secrets } = this.#options.files();
    const paths = new Set([...certificates.flatMap(pathsOf), ...secrets, ...this.#configPaths]);
    const stamps = (await Promise.all([...paths].map(fileStamp))).join(' ');
    this.#isPolling = false;
    if (this.#timer === null) return;
    if (stamps !== this.#stamps) {
      // Wait until the files are stable: a certificate and its key are written one after the other.
      this.#stamps = stamps;
      this.#isCheckDue = true;
    } else if (this.#isCheckDue || this.#awaitedCertificates.length > 0) {
      this.#isCheckDue = false;
      this.#checkFiles();
    }
  }

  #checkFiles(): void {
    const { files, clock } = this.#options;
    const { certificates, secrets } = files();
    this.#needsReload = secrets.filter((path) => hasChanged(path, this.#loadedSecrets));
    if (this.#options.followsSecrets && this.#needsReload.length > 0)
      failureOf(() => this.reload());
    this.#findEdits();
    const isRenewed = this.#renew(certificates);
    const awaited = this.#awaitedCertificates;
    const isUnblocked =
      awaited.length > 0 && certificateProblems(this.#replaced(awaited), clock.now()).length === 0;
    // The signal may have arrived between the certificate and its key.
    if (this.#reloadError !== '' && (isRenewed || isUnblocked)) failureOf(() => this.reload());
  }

  /** Lists the file itself if it is invalid, or if parsing it would consume a secret's pipe. */
  #findEdits(): void {
    this.#unloadedEdits = this.#configPaths.filter((path) => hasChanged(path, this.#loadedConfig));
    const hasPipe = [...this.#loadedSecrets.values()].includes(UNREADABLE);
    if (this.#unloadedEdits.length === 0 || hasPipe) return;
    failureOf(() => {
      const edits = this.#options.configFile!.edits();
      this.#unloadedEdits = edits.filter((name) => !this.#needsRestart.includes(name));
    });
  }

  /** Returns true if it has loaded new certificates. */
  #renew(certificates: readonly CertificateFiles[]): boolean {
    const { log, reloadCertificates } = this.#options;
    const previousProblem = this.#certificateError;
    this.#certificateError = '';
    if (this.#replaced(certificates).length === 0) return false;
    const problem = failureOf(() => {
      const digests = this.#verify(certificates);
      reloadCertificates();
      this.#loadedCertificates = digests;
    });
    if (problem === '') {
      log.info('Replaced certificate files reloaded');
      return true;
    }
    if (problem !== previousProblem) {
      log.error('Certificate reload failed; keeping the previous certificates', { problem });
    }
    this.#certificateError = problem;
    this.#isCheckDue = true;
    return false;
  }

  /** Throws a ConfigError if a replaced certificate is unusable. */
  #verify(certificates: readonly CertificateFiles[]): Digests {
    const digests = digestsOf(certificates.flatMap(pathsOf));
    const problems = certificateProblems(this.#replaced(certificates), this.#options.clock.now());
    if (problems.length > 0) throw new ConfigError(problems);
    return digests;
  }

  #replaced(certificates: readonly CertificateFiles[]): CertificateFiles[] {
    return certificates.filter((files) =>
      pathsOf(files).some((path) => hasChanged(path, this.#loadedCertificates)),
    );
  }
}

function digestsOf(paths: readonly string[]): Digests {
  return new Map(paths.map((path) => [path, fileDigest(path)]));
}

function hasChanged(path: string, loaded: Digests): boolean {
  return fileDigest(path) !== loaded.get(path);
}

/** The message of the OperationalError that `run` throws; empty if it succeeds. */
function failureOf(run: () => void): string {
  try {
    run();
    return '';
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return error.message;
  }
}
