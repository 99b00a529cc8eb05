// rspamd with `settings` rules as the content filter. It loads no module that uses the network.

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { DnsServer } from '../../harness/dns-server.js';
import { freePort } from '../../harness/ports.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { queueIdOf, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { endProcess, startNode, testYaml } from './node.js';
import { removeStore, startStore, urlOf } from './store.js';

const RSPAMD = '/usr/bin/rspamd';

function configOf(home: string, port: number, dns: string, modules: readonly string[]): string {
  return `
options {
  pidfile = "${home}/pid"; control_socket = "${home}/control"; stats_file = "${home}/stats";
  url_tld = "${home}/domains"; hs_cache_dir = "${home}"; filters = ""; disable_hyperscan = true;
  disable_monitoring = true; dns { nameserver = ["${dns}"]; }
}
logging { type = "console"; level = "error"; }
worker "normal" { bind_socket = "127.0.0.1:${port}"; count = 1; }
modules { ${modules.map((name) => `path = "$PLUGINSDIR/${name}.lua";`).join(' ')} }
actions { reject = 15; add_header = 6; quarantine { flags = ["no_threshold"]; } }
force_actions { rules { HOLD { action = "quarantine"; expression = "SUSPECT"; } } }
milter_headers { use = ["x-rspamd-server"]; skip_local = false; }
settings {
  adds { rcpt = "adds@out.test"; apply { add_headers { X-New = "yes"; } } }
  removes { rcpt = "removes@out.test"; apply { remove_headers { X-Old = 0; } } }
  places { rcpt = "places@out.test"; apply { remove_headers { X-Old = [1, 2]; } } }
  skips { rcpt = "skips@out.test"; want_spam = true; }
  marks { rcpt = "marks@out.test"; apply { actions { reject = null; "add header" = -1; } } }
  rejects { rcpt = "rejects@out.test"; apply { actions { reject = -1; } } }
  holds { rcpt = "holds@out.test"; apply { symbols = ["SUSPECT"]; } }
}
`;
}

describe
  .skipIf(!existsSync(RSPAMD))
  .each([[['settings', 'force_actions']], [['settings', 'force_actions', 'milter_headers']]])(
  'rspamd with the modules %j',
  (modules) => {
    let home: string;
    let store: Daemon;
    let sink: Sink;
    let dns: DnsServer;
    let rspamd: ChildProcess;
    let node: SmtpNode;

    beforeAll(async () => {
      home = temporaryDirectory();
      [store, sink, dns] = await Promise.all([startStore(), startSink(), DnsServer.start({})]);
      const port = await freePort();
      writeFileSync(join(home, 'domains'), 'test\n');
      writeFileSync(join(home, 'conf'), configOf(home, port, dns.address, modules));
      const args = ['-f', '-i', '-c', join(home, 'conf'), `--var=DBDIR=${home}`];
      rspamd = spawn(RSPAMD, args, { stdio: 'ignore' });
      const url = `http://127.0.0.1:${port}`;
      await eventually('rspamd answers', async () => (await fetch(`${url}/ping`)).ok);
      const yaml = testYaml({ filter: `{ url: "${url}" }` });
      node = await startNode({ id: 'node', storeUrl: urlOf(store), nextHopPort: sink.port, yaml });
    });
    afterAll(async () => {
      await Promise.all([node?.stop(), endProcess(rspamd, 'SIGTERM')]);
      await Promise.all([sink.close(), dns.close(), removeStore(store)]);
      rmSync(home, { recursive: true });
    });

    const body = 'X-Old: 1\r\nX-Old: 2\r\nX-Old: 3\r\nSubject: offer\r\n\r\nhello\r\n';
    const send = (rule: string) => sendOne(node.smtpPort, { to: [`${rule}@out.test`], body });

    it.each([
      ['adds', 'X-Old: 1,X-Old: 2,X-Old: 3,X-New: yes'],
      ['removes', ''],
      ['places', 'X-Old: 3'],
      ['skips', 'X-Old: 1,X-Old: 2,X-Old: 3'],
      ['marks', 'X-Old: 1,X-Old: 2,X-Old: 3,X-Spam: Yes'],
    ])('applies the rule "%s"', async (rule, expected) => {
      const reply = await send(rule);
      expect(reply).toMatch(/^250 /);
      const { text } = await eventually(
        'the message arrives',
        () => sink.received.find(({ queueId }) => queueId === queueIdOf(reply)) ?? null,
      );
      expect((text.match(/^X-(?:Old|New|Spam): \w+/gm) ?? []).join()).toBe(expected);
      if (rule !== 'skips')
        expect(/^X-Rspamd-Server/m.test(text)).toBe(modules.includes('milter_headers'));
    });

    it('mail is rejected or put on hold according to the verdict of rspamd', async () => {
      expect(await send('rejects')).toMatch(/^554 /);
      const reply = await send('holds');
      expect(reply).toMatch(/^250 /);
      expect((await at(store, 'queue', 'list', '--state', 'hold')).out).toContain(queueIdOf(reply));
    });
  },
);
