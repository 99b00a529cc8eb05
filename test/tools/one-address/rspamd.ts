// rspamd with Bayes, token expiry, fuzzy storage, rate limits and greylisting. The modules that
// contact other servers are not loaded.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../harness/waiting.js';
import { startInRoot } from '../mail-programs/private-root.js';
import { RSPAMD_PACKAGES } from '../mail-programs/rspamd.js';
import { type Application, CACHE, type Setup } from './application.js';

const DEBS = join(CACHE, 'rspamd');
const HOME = '/etc/drill';
const SCANNER = '127.0.0.1:11333';
const CONTROLLER = '127.0.0.1:11334';
const TOKENS = 1_000_000;
const TOKENS_PER_CALL = 10_000;
const EXPIRY_CYCLE_MS_MAX = 15 * 60_000;

/** Every tenth token is significant and must be kept. Expiry gives the others a TTL. */
const ADD_TOKENS = `
for i = ARGV[1], ARGV[1] + ${TOKENS_PER_CALL - 1} do
  redis.call('HSET', 'RS_' .. i, 'S', i % 10 == 0 and 20 or 1)
end`;
const COUNT_WRONG_TTLS = `
local wrong = 0
for i = ARGV[1], ARGV[1] + ${TOKENS_PER_CALL - 1} do
  local ttl = redis.call('TTL', 'RS_' .. i)
  if ttl == -2 or (ttl == -1) ~= (i % 10 == 0) then wrong = wrong + 1 end
end
return wrong`;

/** At rspamd's default pace of 1,000 tokens per minute, an expiry cycle would take 17 hours. */
const configWith = (settings: string): string => `
redis {
${settings}}
options {
  pidfile = "${HOME}/pid"; control_socket = "${HOME}/control"; stats_file = "${HOME}/stats";
  url_tld = "${HOME}/domains"; filters = "fuzzy_check"; disable_hyperscan = true;
  check_all_filters = true; dns { nameserver = ["127.0.0.1"]; }
}
logging { type = "console"; level = "info"; }
worker "normal" { bind_socket = "${SCANNER}"; count = 1; }
worker "controller" { bind_socket = "${CONTROLLER}"; secure_ip = "127.0.0.1"; }
worker "fuzzy" {
  bind_socket = "127.0.0.1:11335"; count = 1; backend = "redis"; sync = 0.1s;
  allow_update = ["127.0.0.1"];
}
modules {
  path = "/usr/share/rspamd/plugins/bayes_expiry.lua";
  path = "/usr/share/rspamd/plugins/ratelimit.lua";
  path = "/usr/share/rspamd/plugins/greylist.lua";
}
actions { reject = 1000; greylist = -100; }
classifier "bayes" {
  tokenizer { name = "osb"; }
  cache {}
  ${settings}
  backend = "redis"; new_schema = true; min_learns = 1; min_token_hits = 1; expire = 100d;
  statfile { symbol = "BAYES_HAM"; spam = false; }
  statfile { symbol = "BAYES_SPAM"; spam = true; }
}
bayes_expiry { interval = 1; count = 10000; }
fuzzy_check {
  min_bytes = 1;
  rule "local" {
    servers = "127.0.0.1:11335"; read_only = false; algorithm = "mumhash"; symbol = "FUZZY_OTHER";
    fuzzy_map { FUZZY_SPAM { flag = 1; max_score = 1; } }
  }
}
ratelimit {
  symbol = "RATELIMIT";
  rates { sender { selector = "from"; bucket { burst = 1; rate = "1 / 1h"; } } }
}
greylist { greylist_min_score = -1000; }
`;

interface Result {
  readonly error?: string;
  readonly symbols?: Readonly<Record<string, unknown>>;
}

/** Posts a message whose words depend only on `name`. */
async function post(url: string, name: string, headers = {}): Promise<Result> {
  const words = Array.from({ length: 80 }, (_, at) =>
    createHash('sha1').update(`${name} ${at}`).digest('hex').replace(/\d/g, '').slice(0, 12),
  );
  const from = `${name}@a.test`;
  const response = await fetch(`http://${url}`, {
    method: 'POST',
    headers: {
      IP: '203.0.113.9',
      From: from,
      Rcpt: 'b@b.test',
      Flag: '1',
      Weight: '10',
      ...headers,
    },
    body: `Subject: ${name}\r\nFrom: ${from}\r\nContent-Type: text/plain\r\n\r\n${words.join(' ')}\r\n`,
  });
  const result = (await response.json()) as Result;
  if (!response.ok) throw new Error(`${url}: ${result.error}`);
  return result;
}

/**
 * Trains a message as spam, then scans it until every module has recognized it. rspamd 3.4 misses
 * the fuzzy hashes of messages 14 and 15 even on Redis without a failover.
 */
async function learnAndScan(number: number): Promise<string> {
  await post(`${CONTROLLER}/learnham`, `ham${number}`);
  await post(`${CONTROLLER}/learnspam`, `spam${number}`);
  await post(`${CONTROLLER}/fuzzyadd`, `spam${number}`);
  const missing = new Set(['BAYES_SPAM', 'FUZZY_SPAM', 'RATELIMIT', 'GREYLIST']);
  const scan = async (): Promise<boolean> => {
    // Greylisting preempts the other modules, but it skips authenticated users.
    const headers = missing.has('GREYLIST') ? {} : { User: 'ann' };
    const { symbols = {} } = await post(`${SCANNER}/checkv2`, `spam${number}`, headers);
    for (const symbol of Object.keys(symbols)) missing.delete(symbol);
    return missing.size === 0;
  };
  return eventually('all symbols appear', scan, 20_000).then(
    () => '',
    () => `missing ${[...missing].join(', ')}`,
  );
}

/** Runs a script on each range of tokens, and sums the results. */
async function overAllTokens({ store }: Setup, script: string): Promise<number> {
  let sum = 0;
  for (let first = 0; first < TOKENS; first += TOKENS_PER_CALL) {
    sum += Number(await store('EVAL', script, '0', String(first)));
  }
  return sum;
}

export const rspamd: Application = {
  name: 'rspamd',
  marker: 'servers = ',
  needs: RSPAMD_PACKAGES.map((name) => `ls '${DEBS}'/${name}_*.deb`).join(' && '),
  install() {
    mkdirSync(DEBS, { recursive: true });
    execFileSync('apt-get', ['download', ...RSPAMD_PACKAGES], { cwd: DEBS, stdio: 'pipe' });
  },
  async start(setup) {
    await overAllTokens(setup, ADD_TOKENS);
    startInRoot(setup.directory, DEBS, {
      packages: RSPAMD_PACKAGES,
      users: [],
      files: {
        [`${HOME}/rspamd.conf`]: configWith(setup.settings),
        // Compiling the full list of top-level domains takes minutes.
        [`${HOME}/domains`]: 'test\n',
      },
      run: `exec rspamd -f -i -c ${HOME}/rspamd.conf`,
    });
    await eventually('rspamd answers', () => post(`${SCANNER}/checkv2`, 'first'));
    return learnAndScan;
  },
  async verify(setup) {
    const log = join(setup.directory, 'log');
    const [cycle] = await eventually(
      'the expiry cycle finishes',
      () => /expiry cycle in \d+ steps: \d+ items checked/.exec(readFileSync(log, 'utf8')),
      EXPIRY_CYCLE_MS_MAX,
    );
    const wrong = await overAllTokens(setup, COUNT_WRONG_TTLS);
    if (wrong > 0) throw new Error(`${wrong} tokens have the wrong TTL after an ${cycle}`);
    return cycle;
  },
};
