// The applications of the drill, configured from docs/use/load-balancer.md.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { run } from '../../harness/programs.js';
import { eventually } from '../../harness/waiting.js';
import type { Application, Operation, Setup } from './application.js';
import { haraka } from './haraka.js';
import { rspamd } from './rspamd.js';

/** Drives a child process that answers each input line with `ok` or an error. */
function lineOperation(child: ChildProcessWithoutNullStreams): Operation {
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  child.stderr.on('data', (text: Buffer) => process.stderr.write(text));
  return async (number) => {
    child.stdin.write(`${number}\n`);
    const { value, done } = await lines.next();
    return done ? 'the process exited' : value === 'ok' ? '' : value;
  };
}

function phpOperation(setup: Setup, ini: string, script: string): Operation {
  const file = join(setup.directory, 'work.php');
  writeFileSync(file, `<?php\n${script}`);
  mkdirSync(join(setup.directory, 'ini'));
  writeFileSync(join(setup.directory, 'ini/store.ini'), ini);
  const env = { PHP_INI_SCAN_DIR: `:${setup.directory}/ini` };
  return async (number) => {
    const { output } = await run('php', [file, String(number)], { env });
    return output === 'ok' ? '' : output;
  };
}

const python: Application = {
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
    return lineOperation(spawn('/usr/bin/python3', ['-c', script]));
  },
};

const php: Application = {
  name: 'PHP',
  marker: 'session.save_handler',
  needs: 'php -m | grep -qx redis',
  async start(setup) {
    // Each PHP process increments the counter that the previous one left in the session.
    const script = `
session_id('trial');
if (!@session_start()) exit('no session');
$count = $_SESSION['count'] ?? 0;
$_SESSION['count'] = $argv[1] + 1;
if (!@session_write_close()) exit('not written');
echo $count == $argv[1] ? 'ok' : "the session has $count";
`;
    return phpOperation(setup, `${setup.settings}session.use_cookies = 0\n`, script);
  },
};

const ROUNDCUBE = '/usr/share/roundcube/program/lib/Roundcube/bootstrap.php';

const roundcube: Application = {
  name: 'Roundcube',
  marker: 'redis_hosts',
  needs: `test -e ${ROUNDCUBE}`,
  async start(setup) {
    mkdirSync(join(setup.directory, 'config'));
    const config = `<?php\n$config = [];\n${setup.settings}$config['log_driver'] = 'stdout';\n`;
    writeFileSync(join(setup.directory, 'config/config.inc.php'), config);
    const defaults = join(setup.directory, 'config/defaults.inc.php');
    cpSync('/etc/roundcube/defaults.inc.php', defaults);
    const script = `
define('RCUBE_CONFIG_DIR', '${setup.directory}/config/');
require '${ROUNDCUBE}';
$cache = rcube_cache::factory('redis', 1, 'trial', 3600);
$before = $argv[1] == 0 ? -1 : $cache->get('count');
$cache->set('count', (int) $argv[1]);
$cache->close();
echo $before === $argv[1] - 1 ? 'ok' : 'the cache has ' . json_encode($before);
`;
    return phpOperation(setup, '', script);
  },
};

const spamassassin: Application = {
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
    return lineOperation(spawn('perl', ['-e', script]));
  },
};

const dovecot: Application = {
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

/** rspamd comes last, because its million keys slow down restarts. */
export const APPLICATIONS: readonly Application[] = [
  dovecot,
  spamassassin,
  haraka,
  roundcube,
  php,
  python,
  rspamd,
];
