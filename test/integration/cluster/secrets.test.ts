// A marked secret goes through every command and setting that takes one, typed correctly and
// mistyped. Only the reply to the command itself may contain the mark.

import { once } from 'node:events';
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ConfigError } from '../../../src/config/problem.js';
import { envNameOf, flagOf, namesOf, type Setting } from '../../../src/config/setting.js';
import { infoText } from '../../../src/config/show.js';
import type { Invocation } from '../../../src/config/sources.js';
import { mailKeys } from '../../../src/mail/keys.js';
import { loadPolicyConfig } from '../../../src/mail/policy/config.js';
import { POLICY } from '../../../src/mail/policy/settings.js';
import { loadProxyConfig } from '../../../src/mail/proxy/config.js';
import { PROXY } from '../../../src/mail/proxy/settings.js';
import { loadMailConfig } from '../../../src/mail/settings/config.js';
import { MAIL } from '../../../src/mail/settings/settings.js';
import { CLUSTER, loadClusterOptions } from '../../../src/programs/cluster/cluster-options.js';
import { syntaxOf } from '../../../src/store/commands/syntaxes.js';
import { allCommands } from '../../../src/store/server/commands/registry.js';
import { ATLASD } from '../../../src/store/settings/atlas-settings.js';
import { loadConfig } from '../../../src/store/settings/load.js';
import { Daemon, startAlone } from '../../harness/daemon.js';
import { contentsOf } from '../../harness/directory-contents.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { freePorts } from '../../harness/ports.js';
import { resp } from '../../harness/raw-client.js';
import { RespClient } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli } from '../cli/run-cli.js';

const MARK = 'zq7marked4secret9xk';
const MARKED = new RegExp(`.{0,80}${MARK.slice(0, 9)}`, 'gi');
const ADMIN = ['admin', 'admin-password'] as const;

function holdsSecrets(row: Setting): boolean {
  return row.secret === true || row.mayHoldSecret !== undefined;
}

/** The words, and what becomes of them if one is left out, misspelt, swapped or joined. */
function withMistakes(words: readonly string[]): string[][] {
  const variants = words.flatMap((word, at) => {
    const next = words[at + 1];
    return [
      words.toSpliced(at, 1),
      words.with(at, word.slice(1)),
      words.with(at, `${word}x`),
      words.toSpliced(at, 0, 'x'),
      ...(next === undefined ? [] : [words.toSpliced(at, 2, next, word)]),
      ...(next === undefined ? [] : [words.toSpliced(at, 2, `${word} ${next}`)]),
    ];
  });
  // Without its first word, CONFIG SET is a valid write of ordinary data.
  return [[...words], ...variants.filter(([name]) => name !== 'SET')];
}

describe('commands', () => {
  const parameters = [...Object.values<Setting>(ATLASD.rows), ...ATLASD.redisRows];

  /** `closed` is a port on which nothing listens. */
  function callsWithSecrets(closed: number): string[][] {
    const login = `AUTH default ${MARK}`;
    const settings = parameters.filter(holdsSecrets).flatMap((row) => {
      const value = row.secret === true ? MARK : `s3://id:${MARK}@bucket`;
      return [flagOf(row), ...namesOf(row)].map((name) => `CONFIG SET ${name} ${value}`);
    });
    return [
      `AUTH ${MARK}`,
      login,
      `HELLO 3 ${login}`,
      `MIGRATE 127.0.0.1 ${closed} key 0 100 AUTH ${MARK}`,
      `MIGRATE 127.0.0.1 ${closed} key 0 100 AUTH2 default ${MARK}`,
      `ACL SETUSER shop >${MARK}`,
      `ACL SETUSER shop on ~shop:* >${MARK} +get resetdbs db=0,1`,
      `ACL SETUSER shop>${MARK} on`,
      `ACL SETUSER shop <${MARK}`,
      `ACL SETUSER shop on +${MARK}`,
      `ACL SETUSER shop (~a >${MARK} +get)`,
      `ACL DRYRUN default ${login}`,
      `COMMAND GETKEYS MIGRATE 127.0.0.1 ${closed} key 0 100 AUTH ${MARK}`,
      `SENTINEL SET mymaster auth-pass ${MARK}`,
      `SENTINEL CONFIG SET sentinel-pass ${MARK}`,
      `GROUPS ADD 127.0.0.1:${closed} AUTH ${MARK}`,
      `GROUPS ADD default:${MARK}@127.0.0.1:${closed}`,
      `GROUPS CLAIM 1-5 FORCE AUTH ${MARK}`,
      `GROUPS ROTATESECRET AUTH ${MARK}`,
      `GROUPS SECRET 1 ${MARK}`,
      `GROUPS JOIN {"secret":"${MARK}"}`,
      `CONFIG GET requirepass ${MARK}`,
      ...new Set(settings),
    ].map((line) => line.split(' '));
  }

  async function startNode(): Promise<{ node: Daemon; directory: string; admin: RespClient }> {
    const directory = temporaryDirectory();
    const node = await startAlone(join(directory, 'data'), [FREE_HTTP_PORT]);
    onTestFinished(async () => void (await node.kill()));
    const admin = await RespClient.connect('127.0.0.1', node.port, 60_000);
    onTestFinished(() => admin.close());
    await admin.call(['ACL', 'SETUSER', ADMIN[0], 'on', `>${ADMIN[1]}`, '~*', '&*', '+@all']);
    await admin.call(['AUTH', ...ADMIN]);
    await admin.call(['CONFIG', 'SET', 'slowlog-log-slower-than', '0']);
    for (const size of ['request', 'reply']) {
      await admin.call(['CONFIG', 'SET', `commandlog-${size}-larger-than`, '0']);
      await admin.call(['CONFIG', 'SET', `commandlog-large-${size}-max-len`, '10000']);
    }
    await admin.call(['CONFIG', 'SET', 'slowlog-max-len', '10000', 'acllog-max-len', '1000']);
    return { node, directory, admin };
  }

  /** Resolves with a function that returns what MONITOR has shown so far. */
  async function monitor({ port }: Daemon, admin: RespClient): Promise<() => Promise<string>> {
    const socket = connect(port, '127.0.0.1').setEncoding('latin1');
    onTestFinished(() => void socket.destroy());
    let shown = '';
    socket.on('data', (text: string) => {
      shown += text;
    });
    socket.write(`${resp('AUTH', ...ADMIN)}${resp('MONITOR')}`);
    await eventually('MONITOR', async () => shown === '+OK\r\n+OK\r\n');
    return async () => {
      await admin.call(['ECHO', 'the end']);
      await eventually('the last command', async () => shown.includes('the end'));
      return shown;
    };
  }

  /** Uses a new connection, because the command may change the user or the protocol. */
  async function send({ port }: Daemon, words: readonly string[]): Promise<void> {
    const socket = connect(port, '127.0.0.1').resume();
    socket.write(`${resp('AUTH', ...ADMIN)}${resp(...words)}${resp('QUIT')}`);
    await once(socket, 'close');
  }

  it('include each one whose syntax has a password or a secret', () => {
    const covered = callsWithSecrets(1).map((words) => allCommands.find(words)?.name);
    const rows = allCommands.rows.filter((row) => /pass|secret|rule/i.test(syntaxOf(row)));
    expect(covered).toEqual(expect.arrayContaining(rows.map(({ name }) => name)));
  });

  it('leave the secret in no log, other reply, data file or backup', async () => {
    const { node, directory, admin } = await startNode();
    const monitored = await monitor(node, admin);
    const [closed] = await freePorts(1);
    for (const words of callsWithSecrets(closed!).flatMap(withMistakes)) await send(node, words);

    const backup = join(directory, 'backup');
    const url = `redis://${ADMIN.join(':')}@127.0.0.1:${node.port}`;
    expect(await cli(['-u', url, 'backup', '--to', backup])).toMatchObject({ code: 0 });
    const audit = await fetch(`http://127.0.0.1:${httpPort(node)}/admin/audit?count=1000`, {
      headers: { authorization: `Basic ${btoa(ADMIN.join(':'))}` },
    });
    const places: Record<string, string> = {
      log: node.output,
      audit: await audit.text(),
      monitor: await monitored(),
      data: contentsOf(node.dataDir),
      backup: contentsOf(backup),
    };
    for (const line of [
      'SLOWLOG GET -1',
      'COMMANDLOG GET -1 LARGE-REQUEST',
      'COMMANDLOG GET -1 LARGE-REPLY',
      'ACL LOG 1000',
      'ACL LIST',
      'CONFIG GET *',
      'INFO everything',
    ])
      places[line] = JSON.stringify(await admin.call(line.split(' ')));

    for (const [name, text] of Object.entries(places))
      expect.soft(text.match(MARKED) ?? [], name).toEqual([]);
    // The records still say what has happened.
    expect(places.log).toContain('ACL SETUSER shop on ~shop:* (redacted) +get resetdbs db=0,1');
    expect(places.log).toContain('Error in ACL SETUSER modifier (redacted): Syntax error');
    expect(places.audit).toContain('CONFIG SET');
    expect(places.monitor).toContain('"SENTINEL" "SET" "(redacted)"');
    expect(places['SLOWLOG GET -1']).toContain(`"ADD","127.0.0.1:${closed}","AUTH","(redacted)"`);
  });

  it('are logged to a file that other users cannot read', async () => {
    const directory = temporaryDirectory();
    const file = join(directory, 'log');
    const [port] = await freePorts(1);
    const flags = [`-data-dir=${directory}/data`, `-listen=127.0.0.1:${port}`, `-log-file=${file}`];
    const node = new Daemon({ id: 'node-1', port: port!, raftPort: 0, dataDir: directory }, flags);
    onTestFinished(async () => void (await node.kill()));
    node.launch();
    await eventually('the log file', () => existsSync(file));
    expect(statSync(file).mode & 0o007).toBe(0);
  });

  it('hide the keys of the proxy and of report tokens from SLOWLOG and MONITOR', async () => {
    const { node, admin } = await startNode();
    const monitored = await monitor(node, admin);
    const { proxyKey, reportKey } = mailKeys('helios:mail:');
    for (const key of [proxyKey, reportKey]) {
      await admin.call(['SET', key, MARK]);
      await admin.call(['EVAL', "return redis.call('SET', KEYS[1], ARGV[1])", '1', key, MARK]);
    }
    await admin.call(['SET', 'my_proxy-key', 'ordinary']);
    for (const text of [
      JSON.stringify(await admin.call(['SLOWLOG', 'GET', '-1'])),
      await monitored(),
    ]) {
      expect(text.match(MARKED)).toBeNull();
      expect(text).toContain(reportKey);
      expect(text).toContain('ordinary');
    }
  });
});

describe.each([
  { program: ATLASD, load: loadConfig },
  { program: MAIL, load: (given: Invocation) => loadMailConfig(given, 'mail.example.org') },
  { program: PROXY, load: loadProxyConfig },
  { program: POLICY, load: (given: Invocation) => loadPolicyConfig(given, 'mail.example.org') },
  { program: CLUSTER, load: loadClusterOptions },
])('the settings of $program.name', ({ program, load }) => {
  const rows = Object.values<Setting>(program.rows);
  const directory = temporaryDirectory();

  /** What -check-config prints, or the error with which the program refuses to start. */
  function check(argv: readonly string[], env: Record<string, string> = {}): string {
    try {
      const command = load({ argv: [...argv, '-check-config'], env });
      return (
        infoText(program as typeof ATLASD, command as ReturnType<typeof loadConfig>) +
        ('config' in command ? command.config.notes.join('\n') : '')
      );
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      return error.message;
    }
  }

  function inFile(text: string): string {
    const file = join(directory, 'file');
    writeFileSync(file, text);
    return file;
  }

  function outputsFor(row: Setting, value: string): string[] {
    const yaml = row.path.split('.').reduceRight((inner, key) => `{ ${key}: ${inner} }`, value);
    return [
      check([`-${flagOf(row)}=${value}`]),
      check([`-${flagOf(row)}x=${value}`]),
      check([], { [envNameOf(program.prefix, row)]: value }),
      check([`-config=${inFile(yaml)}`]),
      ...(row.secret === true ? [check([`-${flagOf(row)}-file=${inFile(value)}`])] : []),
    ];
  }

  it('are marked as secret if they are named so', () => {
    const named = rows.filter(({ path }) => /(?:pass|password|secret|token)$/.test(path));
    expect(named.filter((row) => row.secret !== true).map(({ path }) => path)).toEqual([]);
  });

  it.each(rows.filter(holdsSecrets))('never print the secret in $path', (row) => {
    const forms = [MARK, `user:${MARK}`, `redis://user:${MARK}@host`, `https://host/${MARK}`];
    const partly = [`s3://id:${MARK}@bucket`, `${MARK}.zen.dq.example.net`];
    const values = row.secret === true ? forms : partly.filter(row.mayHoldSecret!);
    expect(values).not.toEqual([]);
    const mistyped = values.flatMap((value) => [value, `${value} x`, `${value}*x`, `${value},,:`]);
    const output = mistyped.flatMap((value) => outputsFor(row, value)).join('\n');
    expect(output.match(MARKED)).toBeNull();
  });
});

it('does not quote a login that was put into an address', () => {
  for (const flag of ['filter-url=http', 'next-hop-host=smtp']) {
    const argv = [`-${flag}://user:${MARK}@relay.example.org`];
    expect(() => loadMailConfig({ argv, env: {} }, 'mail.example.org')).toThrow('//...@relay');
  }
});
