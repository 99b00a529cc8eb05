// The programs that the agent runs on a model host. Each returns its output, or throws it.

import { basename, dirname, resolve } from 'node:path';
import { locationProblem } from '../../../src/base/addresses/backup-location.js';
import type { ProgramResult, ServiceName } from '../../../src/deploy/hosts/protocol.js';
import { DESCRIPTION, isBackupName } from '../../../src/store/backup/names.js';
import { ModelFiles } from './file-system.js';
import type { ModelHost } from './host.js';

interface Invocation {
  readonly host: ModelHost;
  /** With the permissions of the caller. */
  readonly files: ModelFiles;
  readonly env: NodeJS.ProcessEnv;
  readonly warnings: string[];
}

export async function runOnHost(
  host: ModelHost,
  uid: number,
  words: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<ProgramResult> {
  const [, given] = [...host.results].find(([part]) => words.join(' ').includes(part)) ?? [];
  if (given !== undefined) return { status: given[0], out: given[1], error: given[1] };
  const warnings: string[] = [];
  try {
    const out = await run(
      { host, files: new ModelFiles(host.files.root, uid), env, warnings },
      words,
    );
    return { status: 0, out: typeof out === 'string' ? out : '', error: warnings.join('\n') };
  } catch (error) {
    const { message } = error as Error;
    return { status: 1, out: words.includes('is-active') ? message : '', error: message };
  }
}

function check(isTrue: unknown, message = ''): void {
  if (!isTrue) throw new Error(message);
}

function flagIn(args: readonly string[], name: string): string {
  return args.find((arg) => arg.startsWith(`${name}=`))?.slice(name.length + 1) ?? '';
}

function run(call: Invocation, [program = '', ...args]: readonly string[]): unknown {
  const { host, files } = call;
  const { passwd, group } = host.accounts;
  const [first = '', second = ''] = args;
  const last = args.at(-1) ?? '';
  const programs: Record<string, () => unknown> = {
    systemctl: () => host.systemctl(first, last as ServiceName),
    journalctl: () => 'the end of its log',
    timeout: () => run(call, args.slice(1)),
    id: () => String(group.get(last)),
    groupadd: () => group.has(last) || group.set(last, Number(flagIn(args, '--gid'))),
    stat: () => String(files.statSync(last).uid),
    test: () => check(first === '-d' ? files.find(last) : files.find(last)?.uid === files.uid),
    ls: () => files.readdirSync(last).join('\n'),
    cat: () => files.readFileSync(last, 'utf8'),
    rm: () => files.remove(last),
    rmdir: () => files.rmdirSync(last),
    sync: () =>
      args
        .slice(1)
        .flatMap((path) => files.walk(path))
        .map(([, file]) => files.fsyncSync(file)),
    cp: () => files.copy(files.realpathSync(resolve(second)), last),
    useradd() {
      const uid = Number(flagIn(args, '--uid'));
      check(group.has(last) && !passwd.has(last) && ![...passwd.values()].includes(uid), 'in use');
      passwd.set(last, uid);
    },
    getent() {
      const rows = [...(first === 'passwd' ? passwd : group)].filter(
        ([it]) => it === (second || it),
      );
      check(rows.length > 0);
      return rows.map(([name, id]) => `${name}:x:${id}`).join('\n');
    },
    setpriv() {
      check(files.uid === 0 && flagIn(args, '--groups'), 'cannot change the user');
      const own = new ModelFiles(files.root, Number(flagIn(args, '--reuid')));
      return run({ ...call, files: own }, args.slice(3));
    },
    sh() {
      if (second.endsWith('exec "$@"')) return run(call, args.slice(3));
      if (!second.includes('cp -RT')) return '/usr/bin/node';
      files.mkdirSync(dirname(last), { recursive: true });
      return files.copy(args[3]!, last);
    },
  };
  if (program in programs) return programs[program]!();
  const version = files.readFileSync(program, 'utf8');
  check(files.uid === (passwd.get('helios') ?? 0), 'Helios runs as root');
  return basename(program) === 'helios-cli' ? backUp(call, args) : checkConfig(call, version, args);
}

function checkConfig({ files, warnings }: Invocation, version: string, args: string[]): void {
  const path = flagIn(args, '-config');
  const text = files.readFileSync(path, 'utf8');
  for (const named of [path, ...(text.match(/\/etc\/[\w./-]+/g) ?? [])]) {
    const mayRead = [named, dirname(named)].every((it) => files.statSync(it).gid === files.gid);
    check(mayRead, `EACCES: ${named}`);
  }
  check(!text.includes('fault: is invalid'), `${path} is invalid`);
  // In the model, this setting is new in 0.14.0.
  const isUnknown = version !== '0.14.0' && text.includes('tcp_keepalive');
  check(!isUnknown, `${path}:1:1: atlas.tcp_keepalive: unknown key`);
  if (text.includes('fault: is deprecated')) warnings.push('a setting is deprecated');
}

/** A bucket is a shared directory that needs credentials. */
function backUp({ host, files: own, env, warnings }: Invocation, args: string[]): string {
  const given = flagIn(args, '--to') || flagIn(args, '--from');
  check(locationProblem(given) === '', locationProblem(given));
  const path = given.replace('s3://', '/srv/');
  const files = path === given ? own : host.files;
  check(path === given || env.AWS_ACCESS_KEY_ID, 'no credentials');
  const describe = (backup: string) => {
    const about = JSON.parse(files.readFileSync(`${backup}/${DESCRIPTION}`, 'utf8'));
    return { ...about, backup, timeline: '', ends: about.at };
  };
  if (args.includes('verify')) {
    const isEncrypted = describe(path).recipients !== undefined;
    check(args.includes('--metadata-only') === isEncrypted, 'wrong kind of check');
    return `${given} is intact`;
  }
  if (args.includes('create')) {
    const profile = flagIn(args, '--profile');
    const { url, cacert, cert, key } = JSON.parse(files.text(profile));
    for (const name of [cacert, cert, key]) files.statSync(`${dirname(profile)}/${name}`);
    check(url.startsWith('valkeys://default:') && host.site.served, 'the store does not answer');
    const recipient = flagIn(args, '--recipient');
    const [backup] = host.site.backUp(files, path, recipient ? [recipient] : undefined);
    return JSON.stringify(describe(backup!));
  }
  check(path !== given || files.find(path)?.uid === files.uid, `EACCES: ${path}`);
  if (args.includes('list') && files.walk(path).some(([it]) => /before-.*rdb$/.test(it)))
    warnings.push(`${given} has clear text`);
  const names = files.names(path).filter(isBackupName);
  return JSON.stringify(names.map((name) => describe(`${path}/${name}`)));
}
