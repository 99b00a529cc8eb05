// A production cluster, deployed from the packed package with the commands of the manual. The
// sandbox is the operator's workstation. Each host has network and mount namespaces inside it, so
// addresses, ports and paths are the documented ones. sshd and sudo are real. A host boots either
// real systemd, or has the stand-ins in site/host/, which start faster and can inject faults.

import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { blocksOf } from '../../harness/manual.js';
import { installPackage } from '../../harness/package.js';
import { hasPrograms } from '../../harness/programs.js';
import { type Release, releaseDirectory } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { until } from '../../harness/waiting.js';
import { ERROR_REPLY, Sandbox, sandboxUnavailableReason } from './sandbox.js';

export const DEPLOY_PAGE = 'docs/deploy/systemd.md';
export const STORE_HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
export const MAIL_HOST = '10.0.0.4';
const WORKSTATION = '10.0.0.100';
/** One command can start four services in turn. */
const COMMAND_TIMEOUT_MS = 300_000;

const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'helios-ci');
/** Filled by scripts/fetch-ssh-packages.sh. */
const SSH_PACKAGES = join(CACHE, 'ssh-packages');
/** Built by scripts/make-host-root.sh. */
const HOST_ROOT = join(CACHE, 'host-root');
/** Empty on a machine without cgroup v2. */
const CGROUPS = existsSync('/proc/mounts')
  ? (/^\S+ (\S+) cgroup2 rw/m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1] ?? '')
  : '';

export const CAN_RUN_SITE =
  process.getuid?.() === 0 &&
  existsSync(SSH_PACKAGES) &&
  hasPrograms('openssl', 'redis-cli', 'setpriv', 'nsenter', 'curl') &&
  sandboxUnavailableReason() === null;
export const CAN_RUN_SYSTEMD = CAN_RUN_SITE && existsSync(HOST_ROOT) && CGROUPS !== '';
export const IS_DRILL = process.env.HELIOS_TEST_DEPLOY === 'all';
/** For a runbook that takes too long for CI. Its title must start with `runbook:`. */
export const inDrill = it.runIf(IS_DRILL);
/** Passes all checks, but the service user may not listen there, so the node fails to start. */
export const PRIVILEGED_PORT = '127.0.0.1:23';
export const NO_FAILURES = { failedWrites: 0, failedMessages: 0 };

export interface LoadFailures {
  readonly failedWrites: number;
  readonly failedMessages: number;
}

export class ProductionSite {
  /** The working directory of the workstation. */
  readonly directory: string;
  /** Where underLoad() sends its mail. */
  mailHost = MAIL_HOST;
  readonly #sandbox: Sandbox;
  /** Holds the processes of hosts with real systemd; empty with the stand-ins. */
  readonly #cgroup: string;
  #loadRuns = 0;

  constructor(serviceManager: 'systemd' | 'stand-in' = 'stand-in') {
    // Temporary directories may be in /dev/shm, where RemoveIPC deletes a stopped service's files.
    const directory =
      serviceManager === 'systemd' ? mkdtempSync('/var/tmp/helios-test-') : temporaryDirectory();
    this.directory = directory;
    this.#cgroup = serviceManager === 'systemd' ? join(CGROUPS, basename(directory)) : '';
    chmodSync(directory, 0o755);
    const installed = installPackage(directory);
    cpSync(join(REPOSITORY, 'test/docs/manual/site'), `${directory}/site`, { recursive: true });
    this.#sandbox = new Sandbox(directory, {
      PATH: `${directory}/site:${installed}/bin:${directory}/node/bin:${process.env.PATH}:/usr/sbin`,
      SITE: directory,
      SITE_ROOT: this.#cgroup && HOST_ROOT,
      SITE_MODULES: join(REPOSITORY, 'node_modules'),
      SITE_CGROUP: this.#cgroup,
    });
  }

  /** Starts the hosts, which have no Helios yet. */
  async boot(hosts = [...STORE_HOSTS, MAIL_HOST]): Promise<void> {
    const installed = 'node_modules/helios-atlas';
    await this.#runAll([
      `umask 022 && mkdir node ${installed}/node_modules && chmod -R a+rX site node_modules`,
      // The service user may have no access to the directories above Node and the repository.
      `mount --rbind ${quote(dirname(dirname(process.execPath)))} node`,
      `mount --rbind ${quote(join(REPOSITORY, 'node_modules'))} ${installed}/node_modules`,
      `prepare ${quote(SSH_PACKAGES)}`,
      'ip link add br0 address 02:00:00:00:01:00 type bridge',
      `ip address add ${WORKSTATION}/24 dev br0 && ip link set br0 up`,
      ...hosts.map((host) => `boot-host ${host}`),
      `node ${installed}/dist/cli/mailbox-daemon.js :2500 mailbox >/dev/null &`,
    ]);
  }

  async install(): Promise<void> {
    await this.boot();
    await this.runSection(DEPLOY_PAGE, '1. Generate the files');
    this.configure();
    await this.runSection(DEPLOY_PAGE, '2. Deploy');
    await this.runSection(DEPLOY_PAGE, '3. Check');
    await this.runSection('docs/deploy/tls.md', 'Connect an application');
  }

  /** Generates and deploys the cluster with a released version, which stays in `old/`. */
  async installRelease(release: Release): Promise<void> {
    await this.run(`mkdir old && mount --rbind ${quote(releaseDirectory(release))} old`);
    await this.boot();
    await this.run(`old/bin/helios-cli init ${STORE_HOSTS} --mail ${MAIL_HOST} --client shop`);
    this.configure();
    await this.run('PATH=$PWD/old/bin:$PATH helios-deploy/deploy.sh');
    await this.run('export HELIOS_PROFILE=$PWD/helios-deploy/admin/profile.yaml');
    await this.healthy();
  }

  /** Starts new, empty hosts. */
  async bootHosts(...hosts: readonly string[]): Promise<void> {
    for (const host of hosts) await this.run(`boot-host ${host}`);
  }

  /** Kills the hosts' processes, and moves their disks away. */
  async powerOff(...hosts: readonly string[]): Promise<void> {
    for (const host of hosts) await this.run(`power-off ${host}`);
  }

  /** Shuts a host with real systemd down in order, and boots it again. */
  async reboot(host: string): Promise<void> {
    await this.on(host, 'systemctl --no-block start reboot.target');
    await this.run(`while [ -e /proc/$(cat hosts/${host}/machine.pid)/root/ ]; do sleep 0.1; done`);
    await this.run(`cut-power ${host} && boot-systemd-host ${host}`);
  }

  /** Sets the smarthost, and adapts intervals to a short test on a busy machine. */
  configure(): void {
    const edit = (name: string, from: RegExp, to: string): void => {
      const file = join(this.directory, 'helios-deploy', name);
      const text = readFileSync(file, 'utf8');
      expect(text).toMatch(from);
      writeFileSync(file, text.replace(from, to));
    };
    const folders = readdirSync(join(this.directory, 'helios-deploy'));
    for (const id of folders.filter((name) => name.startsWith('node-'))) {
      edit(`${id}/etc/atlasd.yaml`, /backup_log_interval: 1m/, 'backup_log_interval: 1s');
      edit(`${id}/etc/atlasd.yaml`, /^ {2}raft:$/m, '$&\n    election_timeout: 1s');
    }
    const mail = 'mail-1/etc/smtp.yaml';
    edit(
      mail,
      /^# next_hop.*/m,
      `next_hop: { host: ${WORKSTATION}, port: 2500, dns: [${WORKSTATION}] }`,
    );
    edit(mail, /^store:/m, 'queue: { lease: 10s, commit_timeout: 30s }\n$&\n  command_timeout: 3s');
  }

  /** Runs a command on the workstation and returns its output. Fails if the command does. */
  async run(command: string): Promise<string> {
    const { status, output } = await this.#sandbox.run(command, COMMAND_TIMEOUT_MS);
    expect(status, `${command}\n${output}`).toBe(0);
    expect(output, command).not.toMatch(ERROR_REPLY);
    return output;
  }

  /** Runs `helios-cli deploy`, which must exit with `status`. */
  async deploy(status: number, args = ''): Promise<string> {
    const result = await this.#sandbox.run(`helios-cli deploy ${args}`, COMMAND_TIMEOUT_MS);
    if (IS_DRILL) process.stdout.write(`$ helios-cli deploy ${args}\n${result.output}`);
    expect(result.status, result.output).toBe(status);
    return result.output;
  }

  /** Kills `helios-cli deploy` and its ssh processes once it has printed `step`. */
  async interruptDeploy(step: string, args = ''): Promise<void> {
    await this.run(`: >deploy.out; setsid helios-cli deploy ${args} >>deploy.out 2>&1 &`);
    await this.run(`until grep -q '${step}' deploy.out || ! kill -0 $!; do sleep 0.05; done`);
    await this.run('cat deploy.out; kill -KILL -- -$! && ! wait $!');
    await this.until('helios-cli set interrupted yes', /^OK/);
  }

  /** Sets keys in the files of all store nodes. A new key goes into the section `atlas`. */
  async setOnStores(values: Readonly<Record<string, string | number>>): Promise<void> {
    const files = 'helios-deploy/node-*/etc/atlasd.yaml';
    for (const [key, value] of Object.entries(values)) {
      await this.run(`grep -q '^  ${key}:' ${files} || sed -i 's|^atlas:|&\\n  ${key}:|' ${files}`);
      await this.run(`sed -i 's|^  ${key}:.*|  ${key}: ${value}|' ${files}`);
    }
  }

  /** Makes ssh fail for a node, because its host has no such user. */
  async breakLogin(id: string): Promise<void> {
    await this.run(
      `sed -i -E '/^${id}:/s/host: ([^,]+)/&, ssh: bob@\\1/' helios-deploy/hosts.yaml`,
    );
  }

  /** Afterwards reverts the edits that `action` made in the deployment directory. */
  async withEdits(action: () => Promise<void>): Promise<void> {
    await this.run('cp -a helios-deploy unedited');
    const keepHistory = 'cp helios-deploy/private/revisions.json unedited/private/';
    await action().finally(() =>
      this.run(`${keepHistory}; rm -r helios-deploy && mv unedited helios-deploy`),
    );
  }

  /** Changes when a service restarts or reloads, or a deployed file is written. */
  fingerprint(): Promise<string> {
    const paths =
      'hosts/*/{etc/helios,etc/systemd,usr/local/sbin,var/lib/helios-deploy,helios-*.pid}';
    return this.run(
      `find ${paths} -printf '%p %C@\\n'; grep -c 'Configuration reload' hosts/*/*.log; true`,
    );
  }

  async pid(host: string): Promise<number> {
    const unit = host === this.mailHost ? 'helios-smtp' : 'helios-atlasd';
    return Number(await this.on(host, `systemctl show --property=MainPID --value ${unit}`));
  }

  async leader(): Promise<string> {
    const field = /raft_leader:(node-\d)/;
    return field.exec(await this.until('helios-cli call INFO raft', field))![1]!;
  }

  /** Runs a command as root on a host. */
  on(host: string, command: string): Promise<string> {
    return this.run(`on-host ${host} ${quote(command)}`);
  }

  /** Runs the commands below a heading on the workstation. `doctor` is repeated until it is clean. */
  runSection(page: string, heading: string): Promise<string> {
    const commands = blocksOf(page)
      .filter(({ section, language }) => section === heading && language === 'sh')
      .flatMap(({ code }) => code.trimEnd().split(/(?<!\\)\n/));
    expect(commands, `${page}: ${heading}`).not.toEqual([]);
    return this.#runAll(commands);
  }

  async #runAll(commands: readonly string[]): Promise<string> {
    let output = '';
    for (const command of commands) {
      output += await (command === 'helios-cli doctor' ? this.healthy() : this.run(command));
    }
    return output;
  }

  until(command: string, pattern: RegExp): Promise<string> {
    return this.#sandbox.until(`${command} || sleep 0.5`, pattern);
  }

  /** Waits until `doctor` has no findings, except for the fsync latency of a busy test machine. */
  healthy(): Promise<string> {
    const clean = /^(?!.*(?:PROBLEM|WARNING(?! +\S+ its disk is slow))).*checks per member/s;
    return this.until('helios-cli doctor', clean);
  }

  /** Writes keys and sends mail during `action`. Fails if anything acknowledged is lost. */
  async underLoad(action: () => Promise<unknown>): Promise<LoadFailures> {
    const run = `run${++this.#loadRuns}`;
    await this.run(
      `on-host ${this.mailHost} "cd $SITE && node site/load.mjs ${run}" >${run}.log 2>&1 &`,
    );
    try {
      await this.until(`cat ${run}.log`, /started .*started /s);
      await action();
    } finally {
      writeFileSync(join(this.directory, `${run}.stop`), '');
    }
    const { lostWrites, ...failures } = JSON.parse(await this.until(`tail -1 ${run}.log`, /^\{/));
    expect(lostWrites).toBe(0);
    return failures;
  }

  /** The end of every service's log. */
  async logs(): Promise<string> {
    const journals = `for host in $(ls hosts); do on-host $host journalctl -n 40 -u 'helios-*'; done`;
    const services = this.#cgroup === '' ? 'tail -n 25 hosts/*/*.log' : journals;
    return (await this.#sandbox.run(`${services}; tail -n 25 run*.log`)).output;
  }

  async close(): Promise<void> {
    await this.#sandbox.close();
    // A cgroup can be removed only once its processes have exited.
    await until(() => {
      if (!existsSync(this.#cgroup)) return true;
      return spawnSync('find', [this.#cgroup, '-depth', '-type', 'd', '-delete']).status === 0;
    });
    rmSync(this.directory, { recursive: true, maxRetries: 5 });
  }
}

function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
