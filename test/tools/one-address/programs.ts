// Programs of mail servers that keep something in the store, set up as docs/use/load-balancer.md
// says. Each does one piece of work after the other and says how it went.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { sendOne } from '../../e2e/smtp/client.js';
import { run } from '../../harness/programs.js';
import { eventually } from '../../harness/waiting.js';

export interface Scene {
  /** For this program only. */
  readonly directory: string;
  /** What the page says, with the port and the password of this run. */
  readonly settings: string;
}

/** Empty, or what went wrong. `number` counts the pieces from 0. */
export type Work = (number: number) => Promise<string>;

export interface MailProgram {
  readonly name: string;
  /** In the code that the page has for it. */
  readonly marker: string;
  /** A shell command that succeeds if the program is installed. */
  readonly needs: string;
  readonly start: (scene: Scene) => Promise<Work>;
}

/** A program that answers each line with one, `ok` if all is well. */
function lineWork(child: ChildProcessWithoutNullStreams): Work {
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  child.stderr.on('data', (text: Buffer) => process.stderr.write(text));
  return async (number) => {
    child.stdin.write(`${number}\n`);
    const { value, done } = await lines.next();
    return done ? 'it ended' : value === 'ok' ? '' : value;
  };
}

function phpWork(scene: Scene, ini: string, script: string): Work {
  const file = join(scene.directory, 'work.php');
  writeFileSync(file, `<?php\n${script}`);
  mkdirSync(join(scene.directory, 'ini'));
  writeFileSync(join(scene.directory, 'ini/store.ini'), ini);
  const env = { PHP_INI_SCAN_DIR: `:${scene.directory}/ini` };
  return async (number) => {
    const { output } = await run('php', [file, String(number)], { env });
    return output === 'ok' ? '' : output;
  };
}

const python: MailProgram = {
  name: 'Python',
  marker: 'redis.Redis(',
  needs: '/usr/bin/python3 -c "import redis"',
  async start({ settings }) {
    const script = `
import sys
import redis
from redis.backoff import ExponentialBackoff
from redis.retry import Retry
${settings}
for line in sys.stdin:
    try:
        store.set("python", line)
        print("ok" if store.get("python").decode() == line else "another value", flush=True)
    except redis.RedisError as error:
        print(repr(error), flush=True)
`;
    return lineWork(spawn('/usr/bin/python3', ['-c', script]));
  },
};

const php: MailProgram = {
  name: 'PHP',
  marker: 'session.save_handler',
  needs: 'php -m | grep -qx redis',
  async start(scene) {
    // Each process counts on in the session of the one before.
    const script = `
session_id('trial');
if (!@session_start()) exit('no session');
$count = $_SESSION['count'] ?? 0;
$_SESSION['count'] = $argv[1] + 1;
if (!@session_write_close()) exit('not written');
echo $count == $argv[1] ? 'ok' : "the session has $count";
`;
    return phpWork(scene, `${scene.settings}session.use_cookies = 0\n`, script);
  },
};

const ROUNDCUBE = '/usr/share/roundcube/program/lib/Roundcube/bootstrap.php';

const roundcube: MailProgram = {
  name: 'Roundcube',
  marker: 'redis_hosts',
  needs: `test -e ${ROUNDCUBE}`,
  async start(scene) {
    mkdirSync(join(scene.directory, 'config'));
    const config = `<?php\n$config = [];\n${scene.settings}$config['log_driver'] = 'stdout';\n`;
    writeFileSync(join(scene.directory, 'config/config.inc.php'), config);
    const defaults = join(scene.directory, 'config/defaults.inc.php');
    cpSync('/etc/roundcube/defaults.inc.php', defaults);
    const script = `
define('RCUBE_CONFIG_DIR', '${scene.directory}/config/');
require '${ROUNDCUBE}';
$cache = rcube_cache::factory('redis', 1, 'trial', 3600);
$before = $argv[1] == 0 ? -1 : $cache->get('count');
$cache->set('count', (int) $argv[1]);
$cache->close();
echo $before === $argv[1] - 1 ? 'ok' : 'the cache has ' . json_encode($before);
`;
    return phpWork(scene, '', script);
  },
};

const spamassassin: MailProgram = {
  name: 'SpamAssassin',
  marker: 'bayes_store_module',
  needs: 'command -v spamassassin',
  async start({ directory, settings }) {
    cpSync('/etc/spamassassin', directory, { recursive: true });
    writeFileSync(join(directory, 'local.cf'), `${settings}use_bayes 1\nbayes_auto_learn 0\n`);
    const script = `
use Mail::SpamAssassin;
$| = 1;
my $sa = Mail::SpamAssassin->new({ site_rules_filename => '${directory}', local_tests_only => 1,
  rules_filename => '/usr/share/spamassassin', dont_copy_prefs => 1, userprefs_filename => '/dev/null' });
$sa->init(1);
$sa->init_learner({ wait_for_lock => 1 });
while (my $number = <STDIN>) {
  chomp $number;
  my $text = "Message-ID: <$number\\@trial.test>\\nSubject: invoice $number\\n\\nwords of message $number\\n";
  my $mail = $sa->parse($text);
  my $status = eval { $sa->learn($mail, undef, 0, 0) };
  print $status && $status->did_learn() ? "ok\\n" : "not learned\\n";
}
`;
    return lineWork(spawn('perl', ['-e', script]));
  },
};

const dovecot: MailProgram = {
  name: 'Dovecot',
  marker: 'quota = redis:',
  needs: 'command -v doveadm',
  async start({ directory, settings }) {
    const file = join(directory, 'dovecot.conf');
    const rest = `
base_dir = ${directory}/run
protocols =
log_path = ${directory}/log
ssl = no
service dict {
  unix_listener dict {
    mode = 0666
  }
}
service anvil {
  chroot =
}
`;
    writeFileSync(file, rest + settings);
    spawn('dovecot', ['-F', '-c', file], { stdio: 'ignore' });
    const dict = `proxy:${directory}/run/dict:quota`;
    const command = async (...words: string[]): Promise<string> => {
      const args = ['-c', file, 'dict', words[0]!, '-u', 'ann', dict, ...words.slice(1)];
      const { code, output } = await run('doveadm', args);
      return code === 0 ? output.trim() : `doveadm ${words[0]}: ${code} ${output.trim()}`;
    };
    await eventually('dovecot runs', async () => (await command('set', 'priv/count', '0')) === '');
    return async (number) => {
      const count = await command('get', 'priv/count');
      const written = await command('set', 'priv/count', String(number + 1));
      if (written !== '') return written;
      return count === String(number) ? '' : `the dictionary has ${count}`;
    };
  },
};

const haraka: MailProgram = {
  name: 'Haraka',
  marker: '[opts]',
  needs: 'test -e "$HARAKA/node_modules/Haraka"',
  async start({ directory, settings }) {
    for (const name of ['config', 'plugins']) mkdirSync(join(directory, name));
    const files = {
      'config/redis.ini': settings,
      'config/smtp.ini': 'listen=127.0.0.1:2526\nnodes=0\n',
      'config/plugins': 'redis\ntrial\n',
      'config/me': 'haraka.test\n',
      // Each sender has a counter, as with the limits of Haraka.
      'plugins/trial.js': `
exports.hook_mail = (next, connection, [from]) => {
  server.notes.redis.incr(from.user).then(
    (count) => (count === 1 ? next(OK) : next(DENY, 'counted twice')),
    (error) => next(DENYSOFT, error.message),
  );
};
exports.hook_rcpt = (next) => next(OK);
exports.hook_queue = (next) => next(OK);
`,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    const program = join(process.env.HARAKA!, 'node_modules/Haraka/bin/haraka');
    spawn(process.execPath, [program, '-c', directory], { stdio: 'ignore' });
    const send = async (from: string): Promise<string> => {
      const reply = await sendOne(2526, { from: `${from}@a.test`, to: ['b@b.test'] }).catch(String);
      return reply.startsWith('250') ? '' : reply;
    };
    let tries = 0;
    await eventually('haraka runs', async () => (await send(`first${tries++}`)) === '');
    return (number) => send(`sender${number}`);
  },
};

const rspamd: MailProgram = {
  name: 'rspamd',
  marker: 'servers = ',
  needs: 'command -v rspamd',
  async start({ directory, settings }) {
    // Only the greylist, which takes all mail: other modules ask servers elsewhere.
    const config = `
options {
  pidfile = "${directory}/pid";
  control_socket = "${directory}/control";
  stats_file = "${directory}/stats";
  filters = "";
  disable_hyperscan = true;
  url_tld = "${directory}/domains";
  explicit_modules = ["greylist"];
  dns { nameserver = ["127.0.0.1"]; }
}
logging { type = "file"; filename = "${directory}/log"; level = "info"; }
worker "normal" { bind_socket = "127.0.0.1:11333"; count = 1; }
modules { path = "/usr/share/rspamd/plugins/greylist.lua"; }
actions { reject = 1000; greylist = -100; }
greylist { greylist_min_score = -1000; }
redis {
${settings}}
`;
    writeFileSync(join(directory, 'rspamd.conf'), config);
    // It compiles the usual list for minutes.
    writeFileSync(join(directory, 'domains'), 'test\n');
    spawn('rspamd', ['-f', '-i', '-c', join(directory, 'rspamd.conf')], { stdio: 'ignore' });
    const scan = async (name: string): Promise<string> => {
      const response = await fetch('http://127.0.0.1:11333/checkv2', {
        method: 'POST',
        headers: { IP: '203.0.113.9', From: `${name}@a.test`, Rcpt: 'b@b.test', Helo: 'a.test' },
        body: `Subject: ${name}\r\nFrom: ${name}@a.test\r\n\r\nwords of ${name}\r\n`,
      });
      const { action } = (await response.json()) as { action: string };
      return action === 'soft reject' ? '' : `not greylisted: ${action}`;
    };
    let tries = 0;
    await eventually('rspamd runs', async () => (await scan(`first${tries++}`)) === '');
    return (number) => scan(`sender${number}`);
  },
};

export const PROGRAMS: readonly MailProgram[] = [
  rspamd,
  dovecot,
  spamassassin,
  haraka,
  roundcube,
  php,
  python,
];
