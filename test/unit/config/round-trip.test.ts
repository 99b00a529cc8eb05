// Any text that a setting accepts means the same as a flag, in a variable, in the YAML file and in
// the output of --check-config, and survives CONFIG GET and SET.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { FLOOR_LEVEL } from '../../../src/base/feature-levels.js';
import { parseDuration } from '../../../src/config/duration.js';
import { envNameOf, flagOf, type Setting } from '../../../src/config/setting.js';
import { infoText } from '../../../src/config/show.js';
import {
  ATLASD,
  type AtlasSettings,
  atlasSettings,
} from '../../../src/store/settings/atlas-settings.js';
import { type Config, loadConfig } from '../../../src/store/settings/load.js';
import { sampleOf, tries } from '../../harness/scale.js';

const directory = mkdtempSync(join(tmpdir(), 'helios-round-'));
afterAll(() => rmSync(directory, { recursive: true }));

type Key = keyof AtlasSettings;
const keys = Object.keys(atlasSettings) as Key[];

const line = fc.string({ minLength: 1, maxLength: 20 }).filter((text) => !/[\0\r\n]/.test(text));
const port = fc.integer({ min: 1, max: 65_535 });
const host = fc.constantFrom('a', 'helios-node1', '10.0.0.7', '[::1]', '[fe80::1%eth0]', 'x.y.z');
const address = fc.tuple(host, port).map((parts) => parts.join(':'));
const listen = fc.oneof(
  address,
  port.map((at) => `:${at}`),
  port.map((at) => `*:${at}`),
);
const id = fc.stringMatching(/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/);

const GENERATORS_BY_KIND: Readonly<Record<string, fc.Arbitrary<string>>> = {
  'true|false': fc.constantFrom('true', 'false', 'yes', 'no', '1', 'F', 'On'),
  'password,...': fc.constantFrom('0123456789abcdef', '0123456789abcdef,fedcba9876543210'),
  'age1...,...': fc.constantFrom(
    '',
    'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p',
  ),
  path: line,
  password: line,
  // Every numeric setting accepts these, including the cap on the feature level.
  number: fc.integer({ min: FLOOR_LEVEL, max: 1000 }).map(String),
  size: fc.constantFrom('1048576', '1mb', '2M', '300mb', '1234567'),
  duration: fc.constantFrom('1s', '1.5s', '1500ms', '0h1m0s', '10000000us', '59s999ms'),
  '[host]:port': listen,
  '[host]:port|off': fc.oneof(fc.constant('off'), listen),
  'host:port': address,
  'host:port,...': fc.array(address, { maxLength: 3 }).map((places) => places.join(',')),
  id,
  'id,...': fc.constantFrom('away', 'away,gone', ''),
  'id:host:port,...': fc
    .uniqueArray(fc.tuple(id, address), { maxLength: 4, selector: ([name]) => name })
    .map((peers) => peers.map((peer) => peer.join(':')).join(',')),
  'index:crc,...': fc
    .array(fc.tuple(fc.integer({ min: 1 }), fc.stringMatching(/^[0-9a-f]{8}$/)), { maxLength: 3 })
    .map((marks) => marks.map((mark) => mark.join(':')).join(',')),
  'size|auto': fc.constantFrom('64mb', 'auto', '0'),
  'size|percent': fc.constantFrom('64mb', '5%', '0'),
  percentiles: fc.constantFrom('', '50', '0 99.9 100'),
  classes: fc.constantFrom('KEA', 'Exn', 'Km$'),
  'class hard soft seconds': fc.constantFrom('normal 1kb 2 3', 'replica 1 1 1 pubsub 0 0 0'),
};

function validTextsOf(row: Setting): fc.Arbitrary<string> {
  return GENERATORS_BY_KIND[row.kind.name] ?? fc.constantFrom(...row.kind.name.split('|'));
}

function nested(path: string, value: string): unknown {
  return path.split('.').reduceRight<unknown>((inner, part) => ({ [part]: inner }), value);
}

function load(argv: string[], env: Record<string, string> = {}): Config {
  const command = loadConfig({ argv, env });
  if (command.do !== 'run') throw new Error(command.do);
  return command.config;
}

/** Settings that require other settings. */
const REQUIRED_FLAGS = new Map<Key, readonly string[]>([
  ['raftEnabled', ['-raft-node-id=n']],
  ['raftHeartbeatTimeout', ['-raft-election-timeout=10m']],
  ['raftElectionTimeout', ['-raft-heartbeat-timeout=1ms']],
  ['raftTlsKeyFile', ['-raft-tls-cert-file=c']],
  ['raftTlsCertFile', ['-raft-tls-key-file=k']],
  ['raftFormWithout', ['-raft=true', '-raft-node-id=n', '-raft-peers=away:h:1,gone:h:2']],
]);

/** Settings that are tested separately, below or with real files. */
const TESTED_SEPARATELY: readonly Key[] = [
  'raftPeers',
  'tlsPort',
  'gatewayTlsAuthClients',
  'aclFile',
  'discoveryMdns',
];

describe('round trip', () => {
  it.each(sampleOf(keys.filter((key) => !TESTED_SEPARATELY.includes(key))))(
    'preserves %s across all configuration sources',
    async (key) => {
      const row: Setting = atlasSettings[key];
      const spare = key === 'listen' ? '-raft-addr=127.0.0.1:1' : '-listen=127.0.0.1:0';
      const argv = [...(REQUIRED_FLAGS.get(key) ?? []), spare];
      const file = join(directory, `${key}.yaml`);
      await fc.assert(
        fc.property(validTextsOf(row), (text) => {
          const value = row.kind.parse(text);
          expect(load([...argv, `-${flagOf(row)}=${text}`])[key]).toEqual(value);
          if (text !== '') {
            expect(load(argv, { [envNameOf(ATLASD.prefix, row)]: text })[key]).toEqual(value);
          }
          writeFileSync(file, stringify(nested(row.path, text)));
          const loaded = load([...argv, `-config=${file}`]);
          expect(loaded[key]).toEqual(value);
          if (row.set === 'live') {
            expect(row.kind.parseRedis(row.kind.formatRedis(value), value)).toEqual(value);
          }
          if (row.secret === true) return;
          writeFileSync(file, infoText(ATLASD, { do: 'check', config: loaded }));
          expect(load([`-config=${file}`])[key]).toEqual(value);
        }),
        { numRuns: tries(15) },
      );
    },
  );

  it('preserves the peer list', async () => {
    const { kind } = atlasSettings.raftPeers;
    await fc.assert(
      fc.property(validTextsOf(atlasSettings.raftPeers), (text) => {
        const peers = text === '' ? [] : text.split(',');
        expect(kind.parse(text)).toHaveLength(peers.length);
        expect(kind.parse(peers.join('\n'))).toEqual(kind.parse(text));
      }),
    );
  });

  it.each([
    ['100ms', 100],
    ['5m', 300_000],
    ['1h30m', 5_400_000],
    ['500us', 0.5],
    ['1.5s', 1500],
    ['250µs', 0.25],
    ['0', 0],
    ['1d12h', 129_600_000],
    ['8760h', 31_536_000_000],
  ])('parses the duration %s', (text, ms) => {
    expect(parseDuration(text)).toBe(ms);
  });

  it.each(['', '5', '5 s', 's', '1h 30m', '-1s', '1w', '1.s', '5mins', 'NaN'])(
    'rejects the duration %j',
    (text) => {
      expect(parseDuration(text)).toBeNull();
    },
  );

  it('writes secrets as (redacted)', () => {
    const shown = infoText(ATLASD, { do: 'check', config: load(['-requirepass=hush']) });
    expect(shown).toContain('requirepass: "(redacted)" # -requirepass');
    expect(shown).not.toContain('hush');
  });

  it('gives every setting a flag and variable of its own', () => {
    const rows = Object.values<Setting>(atlasSettings);
    const withFiles = rows.length + rows.filter(({ secret }) => secret === true).length;
    const paths = [...ATLASD.byPath].filter(([path, row]) => path !== row.rivetq);
    expect(paths).toHaveLength(withFiles);
    expect(ATLASD.byVariable.size).toBe(withFiles);
  });
});
