// Lints and renders the Helm chart, and checks the rendered configurations with the programs.
// `npm run tool -- kubernetes` runs the chart. With -u, this file updates the generated files.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { FLOOR_LEVEL } from '../../src/base/feature-levels.js';
import { RelayPolicy } from '../../src/mail/access/relay-policy.js';
import { loadMailConfig } from '../../src/mail/settings/config.js';
import { FEATURE_LEVEL } from '../../src/store/commands/spec.js';
import { loadConfig } from '../../src/store/settings/load.js';
import { certificate } from '../harness/certificates.js';
import { hasPrograms, run } from '../harness/programs.js';
import { hasRelease, PREVIOUS_RELEASE, releaseDirectory } from '../harness/releases.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import {
  type Manifest,
  ofKind,
  parseManifests,
  secretManifest,
  type WorkloadSpec,
} from '../tools/kubernetes/manifests.js';
import { PodSandbox } from '../tools/kubernetes/sandbox.js';

const CHART = 'cluster-configs/helm';
const MANUAL = 'docs/deploy/kubernetes.md';
const UPDATE = 'npx vitest run test/e2e/helm-chart -u';
const RECIPIENT = 'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p';
const PASSWORD = 'a/b@c%d';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

const read = (path: string): string => readFileSync(path, 'utf8');
const { cert, key } = certificate(directory, 'helios');
const SECRETS = [
  secretManifest('helios', { password: `${PASSWORD}\n`, 'cluster-secret': 'secret of the test' }),
  secretManifest('tls', { 'tls.crt': read(cert), 'tls.key': read(key), 'ca.crt': read(cert) }),
  secretManifest('bucket', { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' }),
];

const EXAMPLE = {
  image: { repository: 'helios', tag: 'latest' },
  auth: { existingSecret: 'helios' },
  mail: {
    enabled: true,
    service: { type: 'LoadBalancer' },
    config: {
      smtp: { hostname: 'mx.example.org', relay_domains: ['example.org'] },
      next_hop: { routes: [{ domain: 'example.org', host: 'mailboxes.example.org:25' }] },
    },
  },
};

const EVERYTHING = {
  replicaCount: 5,
  maxFeatureLevel: 12,
  commonLabels: { team: 'mail' },
  auth: { existingSecret: 'helios' },
  tls: { existingSecret: 'tls', authClients: true },
  backup: { to: 's3://bucket/helios', region: 'eu-west-1', keep: 3, existingSecret: 'bucket' },
  restore: { from: 's3://bucket/old', at: '2026-01-31T12:00:00Z' },
  dashboard: { enabled: true },
  metrics: { podMonitor: { enabled: true }, prometheusRule: { enabled: true } },
  networkPolicy: { enabled: true },
  serviceAccount: { create: true, annotations: { role: 'backup' } },
  podAntiAffinity: 'soft',
  tolerations: [{ operator: 'Exists' }],
  extraEnv: [{ name: 'HELIOS_LOG_LEVEL', value: 'warn' }],
  config: {
    atlas: { maxmemory: 1_000_000_000, report_primary: false, sentinel_port: 26_379 },
    gateway: { grpc_addr: ':50051' },
  },
  mail: {
    enabled: true,
    ports: ['relay', 'submission', 'submissions', 'api'],
    tls: { existingSecret: 'tls' },
    config: {
      smtp: {
        auth: { users: [{ name: 'ann', hash: `$2b$10$${'a'.repeat(53)}` }], senders: 'any' },
      },
      metrics: { token: 'token of the test' },
    },
  },
};

/** Throws with Helm's message if it fails. */
function helm(args: readonly string[], values: object, flags = ['--namespace=shop']): string {
  return execFileSync('helm', [...args, CHART, ...flags, '--values=-'], {
    input: JSON.stringify({ image: { repository: 'helios' }, ...values }),
    env: { ...process.env, KUBECONFIG: join(directory, 'no-cluster') },
    encoding: 'utf8',
    stdio: 'pipe',
  });
}

function render(values: object): Manifest[] {
  return parseManifests(helm(['template', 'helios'], values));
}

/** The command line of the first pod of each workload of this kind. */
function processesOf(manifests: readonly Manifest[], kind: string, secrets = SECRETS) {
  return ofKind<WorkloadSpec>(manifests, kind).map(({ metadata, spec: { template } }) => {
    const { spec } = template;
    const pod = { kind: 'Pod', metadata: { name: `${metadata.name}-0`, namespace: 'shop' }, spec };
    const sandbox = new PodSandbox(pod, directory, () => [...manifests, ...secrets]);
    const { argv, env } = sandbox.processOf(spec.containers[0]);
    return { program: argv[0]!, argv: argv.slice(1), env };
  });
}

function storeConfigOf(manifests: readonly Manifest[]) {
  const loaded = loadConfig(processesOf(manifests, 'StatefulSet')[0]!);
  if (loaded.do !== 'run') throw new Error(loaded.do);
  return loaded.config;
}

function named(manifests: readonly Manifest[], name: string): Manifest[] {
  return manifests.filter(({ metadata }) => metadata.name === name);
}

function examplesOf(checkout: string): Manifest[] {
  return ['store', 'mail'].flatMap((name) =>
    parseManifests(read(join(checkout, `examples/kubernetes/${name}.yaml`))),
  );
}

/** Runs the rollout check against stand-ins for the pods. Returns its exit code and output. */
async function checkRollout(members: string, values: object, level = FEATURE_LEVEL) {
  const server = createServer((request, response) => {
    const [, ordinal, path] = request.url!.split('/');
    const state = members[Number(ordinal)] ?? 'd';
    if (state === 'd') response.destroy();
    else if (path === 'readyz') response.writeHead(state === 'r' ? 200 : 503).end();
    else response.end(`helios_raft_voters ${members.length}\nhelios_raft_feature_level ${level}\n`);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const [check] = processesOf(named(render(values), 'helios-rollout-check'), 'Job', []);
  const args = check!.argv.map((word) =>
    word
      .replace(/^--wait=.*/, '--wait=0')
      .replace(/^http:\/\/helios-(\d)\.helios-members\.shop\..*/, `http://127.0.0.1:${port}/$1`),
  );
  const { code, output } = await run(check!.program, args);
  return `${code} ${output}`;
}

describe('the files of the chart', () => {
  it('include the current alerts', async () => {
    const alerts = read('examples/monitoring/alerts.yml');
    await expect(alerts, UPDATE).toMatchFileSnapshot(`../../${CHART}/files/alerts.yml`);
  });

  it('have the version of the package', () => {
    const { version } = JSON.parse(read('package.json'));
    expect(parse(read(`${CHART}/Chart.yaml`))).toMatchObject({ version, appVersion: version });
  });
});

describe.skipIf(!hasPrograms('helm'))('the chart', () => {
  it.each([
    ['only the image', {}, 1],
    ['the values of the examples', EXAMPLE, 2],
    ['TLS', { tls: { existingSecret: 'tls' }, mail: { enabled: true } }, 2],
    ['the dashboard', { dashboard: { enabled: true }, fullnameOverride: 'cache', config: null }, 1],
    ['every feature', EVERYTHING, 2],
  ])('passes helm lint and -check-config with %s', async (_name, values, programs) => {
    expect(helm(['lint', '--strict'], values)).toContain('0 chart(s) failed');
    const manifests = render(values);
    const daemons = ['StatefulSet', 'Deployment'].flatMap((kind) => processesOf(manifests, kind));
    expect(daemons).toHaveLength(programs);
    for (const { program, argv, env } of daemons) {
      const { code, output } = await run(program, [...argv, '-check-config'], { env });
      expect(code, output).toBe(0);
    }
  });

  it.each([
    ['valid settings', EVERYTHING, [/^0 /, /^0 /]],
    ['a misspelt key', { config: { atlas: { maxclient: 5 } } }, [/^2 .*maxclient: unknown key/]],
    [
      'a bad mail setting',
      { mail: { enabled: true, config: { queue: { lease: 'soon' } } } },
      [/^0 /, /^2 .*queue.lease/],
    ],
    ['nothing with skipConfigCheck', { skipConfigCheck: true }, []],
  ])('checks %s before an upgrade changes anything', async (_name, values, expected) => {
    const hooks = render(values).filter(({ metadata }) =>
      metadata.annotations?.['helm.sh/hook']?.includes('pre-upgrade'),
    );
    const weightOf = ({ metadata }: Manifest) =>
      Number(metadata.annotations!['helm.sh/hook-weight']);
    const scaleDown = hooks.find(({ metadata }) => metadata.name === 'helios-scale-down')!;
    const earlier = hooks.filter((hook) => weightOf(hook) < weightOf(scaleDown));
    const rolloutCheck = named(earlier, 'helios-rollout-check');
    expect(ofKind(rolloutCheck, 'Job')).toHaveLength(1);
    const configChecks = earlier.filter((hook) => !rolloutCheck.includes(hook));
    const results: string[] = [];
    for (const { program, argv, env } of processesOf(configChecks, 'Job')) {
      const { code, output } = await run(program, argv, { env });
      results.push(`${code} ${output}`);
    }
    expect(results).toEqual(expected.map((pattern) => expect.stringMatching(pattern)));
  });

  it('has no PreSync Job that waits for a Secret of the same sync', async () => {
    const extraEnv = [
      { name: 'TOKEN', valueFrom: { secretKeyRef: { name: 'own', key: 'token' } } },
    ];
    const hooks = render({ ...EVERYTHING, extraEnv }).filter(
      ({ metadata: { name, annotations } }) =>
        annotations?.['argocd.argoproj.io/hook'] === 'PreSync' && name !== 'helios-rollout-check',
    );
    const results: string[] = [];
    for (const { program, argv, env } of processesOf(hooks, 'Job', [])) {
      // No surplus pod exists, and a test must not ask the DNS.
      const args = argv.map((word) => word.replace(/^(--if-resolves=).*/, '$1'));
      const { code, output } = await run(program, args, { env });
      results.push(`${code} ${output.trim()}`);
    }
    expect(results).toEqual([
      '0 Skipping the check: helios does not exist yet',
      '0 Skipping the check: helios does not exist yet',
      '0 Nothing to do: none of the hosts exists',
    ]);
  });

  it('fails a helm upgrade early if a Secret is misspelt', () => {
    const values = { auth: { existingSecret: 'helois' } };
    const manifests = parseManifests(helm(['template', 'helios', '--is-upgrade'], values));
    expect(() => processesOf(named(manifests, 'helios-check'), 'Job')).toThrow(
      'Secret helois does not exist',
    );
  });

  it('gives every Job the requests and limits that a quota needs, or those of the values', () => {
    const resourcesOf = (values: object) =>
      ofKind<WorkloadSpec>(render({ ...EVERYTHING, ...values }), 'Job').map(
        ({ spec }) => spec.template.spec.containers[0].resources,
      );
    const both = { cpu: expect.any(String), memory: expect.any(String) };
    expect(resourcesOf({})).toEqual(Array(6).fill({ requests: both, limits: both }));
    const resources = { limits: { cpu: '2' } };
    expect(resourcesOf({ membership: { resources } })).toEqual(Array(6).fill(resources));
  });

  it('lets a member outlast an endless script several times before it is restarted', () => {
    const [store] = ofKind<WorkloadSpec>(render({}), 'StatefulSet');
    const { periodSeconds, failureThreshold } =
      store!.spec.template.spec.containers[0].livenessProbe!;
    expect(periodSeconds * failureThreshold).toBeGreaterThanOrEqual(300);
  });

  it('puts every object into the namespace of the release', () => {
    const namespaces = [...render(EVERYTHING), ...render({})].map(
      (each) => each.metadata.namespace,
    );
    expect(new Set(namespaces)).toEqual(new Set(['shop']));
  });

  it('leaves the namespace to kubectl if helm template is given none', () => {
    const manifests = parseManifests(helm(['template', 'helios'], EVERYTHING, []));
    expect(manifests.length).toBeGreaterThan(10);
    expect(manifests.filter(({ metadata }) => 'namespace' in metadata)).toEqual([]);
  });

  it('leaves the user and group to OpenShift with the overrides in the manual', () => {
    const [option] = /--set-json '(podSecurityContext=.*?)'/.exec(read(MANUAL))!.slice(1);
    const text = helm(['template', 'helios', `--set-json=${option}`], EVERYTHING);
    expect(text).toContain('runAsNonRoot: true');
    expect(text).not.toMatch(/runAsUser|runAsGroup|fsGroup:/);
  });

  it('renders with the values of a release that lacks the newer keys', () => {
    const missing = {
      maxFeatureLevel: null,
      updateStrategy: null,
      membership: { resources: null },
    };
    expect(ofKind(render(missing), 'StatefulSet')).toEqual(ofKind(render({}), 'StatefulSet'));
  });

  it('keeps the level cap out of the ConfigMap, which older pods read too', () => {
    expect(ofKind(render({ maxFeatureLevel: 12 }), 'ConfigMap')).toEqual(
      ofKind(render({}), 'ConfigMap'),
    );
  });

  // One letter per member: r is ready, u is running but unready, and d is down.
  it.each([
    ['all pods are ready', 'rrr', {}, /^0 The cluster can spare/],
    ['the first pod is down', 'drr', {}, /^1 Restarting another pod would lose the quorum/],
    ['a pod is unready', 'rur', {}, /^1 .*updateStrategy=OnDelete/s],
    ['the broken pod is replaced first', 'rrd', {}, /^0 The cluster can spare/],
    ['it restarts no pod', 'drr', { updateStrategy: 'OnDelete' }, /^0 This release restarts no/],
    ['one of five is down', 'drrrr', { replicaCount: 5 }, /^0 The cluster can spare/],
    ['two of five are down', 'drdrr', { replicaCount: 5 }, /^1 Restarting/],
    ['one of four is down', 'drrr', { replicaCount: 4 }, /^1 Restarting/],
    ['it adds pods', 'rrr', { replicaCount: 5 }, /^0 The cluster can spare/],
    ['there is no quorum', 'udd', {}, /^0 No pod reports that it is ready/],
    ['no pod answers', 'ddd', {}, /^1 No pod answers.*updateStrategy=OnDelete/s],
    ['it repairs pods that are all down', 'ddd', { updateStrategy: 'OnDelete' }, /^0 This release/],
  ])('checks a rollout when %s', async (_name, members, values, expected) => {
    expect(await checkRollout(members, values)).toMatch(expected);
  });

  it('admits the rollout check before it runs, whichever NetworkPolicy is installed', () => {
    const manifests = render({ networkPolicy: { enabled: true } });
    const [policy, hook] = ofKind(manifests, 'NetworkPolicy');
    expect(hook!.spec).toEqual(policy!.spec);
    expect(JSON.stringify(hook!.spec)).toContain('"app":"helios-rollout-check"');
    expect(hook!.metadata.annotations).toMatchObject({
      'helm.sh/hook': 'pre-upgrade,pre-rollback',
      'helm.sh/hook-weight': '-1',
      'argocd.argoproj.io/hook': 'PreSync',
      'argocd.argoproj.io/sync-wave': '-1',
    });
  });

  it('refuses an image below the feature level of the cluster', async () => {
    expect(await checkRollout('rrr', { updateStrategy: 'OnDelete' }, FEATURE_LEVEL + 1)).toContain(
      `1 The cluster uses feature level ${FEATURE_LEVEL + 1}, and this image supports ${FEATURE_LEVEL}.`,
    );
  });

  it.each([
    ['is not final', 'rrr', FLOOR_LEVEL - 1, {}],
    ['is too old to report its level', 'rrr', 0, {}],
    ['has no quorum', 'udd', FLOOR_LEVEL - 1, { updateStrategy: 'OnDelete' }],
  ])('refuses a cluster below the floor that %s', async (_name, members, level, values) => {
    expect(await checkRollout(members, values, level)).toMatch(
      /^1 A rolling upgrade .* 0\.13\.0 .*kubectl delete --namespace shop .* deployment\/helios-smtp statefulset\/helios\n/s,
    );
  });

  it('accepts a cluster at the floor, and empty pods that have not formed one', async () => {
    expect(await checkRollout('rrr', {}, FLOOR_LEVEL)).toMatch(/^0 The cluster can spare/);
    expect(await checkRollout('uuu', {}, 1)).toMatch(/^0 No pod reports/);
  });

  it('passes values on to the store', () => {
    expect(storeConfigOf(render(EVERYTHING))).toMatchObject({
      listen: { port: 0 },
      tlsPort: 6379,
      tlsAuthClients: 'yes',
      backupTo: 's3://bucket/helios',
      backupKeep: 3,
      gatewayListen: { port: 8443 },
      maxmemory: 1_000_000_000,
      reportPrimary: false,
      logLevel: 'warn',
      maxFeatureLevel: 12,
    });
  });

  it('gives the node and the restore container the identity of the workload, or a Google key', () => {
    const to = 'gs://company_backups/helios';
    const environmentsOf = (backup: object) => {
      const manifests = render({ backup: { to, ...backup }, restore: { from: to } });
      const { spec } = ofKind<WorkloadSpec>(manifests, 'StatefulSet')[0]!.spec.template;
      const pod = { kind: 'Pod', metadata: { name: 'helios-0', namespace: 'shop' }, spec };
      const secret = secretManifest('google', { 'google.json': 'the key' });
      const sandbox = new PodSandbox(pod, directory, () => [...manifests, secret]);
      return [spec.initContainers![0]!, spec.containers[0]].map((it) => sandbox.processOf(it).env);
    };
    for (const env of environmentsOf({ credentials: 'metadata' })) {
      expect(env.HELIOS_BACKUP_CREDENTIALS).toBe('metadata');
    }
    for (const env of environmentsOf({ googleKeySecret: 'google' })) {
      expect(env.HELIOS_BACKUP_CREDENTIALS).toBeUndefined();
      expect(read(env.GOOGLE_APPLICATION_CREDENTIALS!)).toBe('the key');
    }
  });

  it('encrypts backups, and gives the private key only to the restore container', () => {
    const manifests = render({
      backup: { to: 's3://bucket/helios', recipients: [RECIPIENT] },
      restore: { from: 's3://bucket/helios', identitySecret: 'backup-key' },
    });
    // The members start although the Secret does not exist.
    expect(storeConfigOf(manifests).backupRecipients).toEqual([RECIPIENT]);
    const { spec } = ofKind<WorkloadSpec>(manifests, 'StatefulSet')[0]!.spec.template;
    expect(JSON.stringify(spec.containers)).not.toContain('identity');
    const pod = { kind: 'Pod', metadata: { name: 'helios-0', namespace: 'shop' }, spec };
    const secret = secretManifest('backup-key', { 'backup.key': 'the key' });
    const sandbox = new PodSandbox(pod, directory, () => [...manifests, secret]);
    const { argv } = sandbox.processOf(spec.initContainers![0]!);
    expect(read(argv.at(-1)!.replace('--identity=', ''))).toBe('the key');
  });

  it('generates a password unless there is an existing Secret', () => {
    expect(storeConfigOf(render({})).requirepass).toMatch(/^\w{48}$/);
    expect(ofKind(render(EVERYTHING), 'Secret')).toEqual([]);
    expect(render(EVERYTHING)).toEqual(render(EVERYTHING));
  });

  it('restarts pods for a changed setting, but not for scaling', () => {
    const podOf = (values: object) =>
      ofKind<WorkloadSpec>(render(values), 'StatefulSet')[0]!.spec.template;
    expect(podOf({ replicaCount: 5 })).toEqual(podOf({}));
    expect(podOf({ config: { atlas: { maxclients: 50 } } })).not.toEqual(podOf({}));
  });

  // The answers of one pod, in turn. All other pods are empty.
  it.each([
    ['all pods are empty', 1, ['empty'], true],
    ['a pod starts late, and is empty', 1, ['down', 'empty'], true],
    ['a pod has data, with or without a quorum', 2, ['member'], false],
    ['only an added pod has data', 4, ['member'], false],
    ['a pod with data is down, and then loading', 1, ['down', 'loading', 'member'], false],
  ])('decides whether to restore an empty volume when %s', (_name, ordinal, answers, restores) => {
    const manifests = render(EVERYTHING);
    const { spec } = ofKind<WorkloadSpec>(manifests, 'StatefulSet')[0]!.spec.template;
    const pod = { kind: 'Pod', metadata: { name: 'helios-0', namespace: 'shop' }, spec };
    const sandbox = new PodSandbox(pod, directory, () => [...manifests, ...SECRETS]);
    const { argv, env } = sandbox.processOf(spec.initContainers![0]!);
    const cwd = mkdtempSync(join(directory, 'image-'));
    mkdirSync(join(cwd, 'bin'));
    writeFileSync(join(cwd, 'answers'), `${answers.join('\n')}\n`);
    writeFileSync(join(cwd, 'bin/sleep'), '#!/bin/sh\nsed -i 1d answers', { mode: 0o755 });
    const standIn = `#!/bin/sh
      if [ "$1" != restore ]; then
        [ "$2 $3 $4" = 'call INFO raft' ] || exit 1
        answer=empty
        host=helios-${ordinal}.helios-members.shop.svc.cluster.local
        [ "$1" != --host=$host ] || answer=$(head -n 1 answers)
        case $answer in
          down) exit 1 ;;
          empty) uuid=a1 ;;
          member) uuid=a1 cluster=c1 ;;
        esac
        exec printf 'raft_cluster_id:%s\\r\\nraft_node_uuid:%s\\r\\n' "$cluster" "$uuid"
      fi
      mkdir -p "$TMPDIR/restore/raft" "$TMPDIR/restore/appendonlydir" && echo Restored`;
    writeFileSync(join(cwd, 'bin/helios-cli'), standIn, { mode: 0o755 });
    const output = execFileSync(argv[0]!, argv.slice(1), {
      cwd,
      env: { ...env, PATH: `${cwd}/bin:${process.env.PATH}` },
      encoding: 'utf8',
      timeout: 60_000,
    });
    expect(output).toContain(restores ? 'Restored' : 'Skipping the restore');
  });

  it('opens no port to everyone when the lists of the network policy are empty', () => {
    const manifests = render({ networkPolicy: { enabled: true, clients: [], monitoring: [] } });
    const [policy] = ofKind<{ ingress: { from?: object[] }[] }>(manifests, 'NetworkPolicy');
    expect(policy!.spec.ingress.map(({ from }) => from?.length)).toEqual([1, 1, 1]);
  });

  it.skipIf(!hasPrograms('promtool'))(
    'limits every alert to the jobs of its monitors',
    async () => {
      const manifests = render(EVERYTHING);
      const jobs = JSON.stringify(ofKind(manifests, 'PodMonitor')).match(/shop\/[\w-]+/g);
      expect(jobs).toEqual(['shop/helios', 'shop/helios-smtp']);
      const [alerts] = ofKind<{ groups: { rules: { expr: string }[] }[] }>(
        manifests,
        'PrometheusRule',
      );
      for (const { expr } of alerts!.spec.groups.flatMap(({ rules }) => rules)) {
        expect(expr).toMatch(/job=~?"shop\/helios/);
        expect(expr).not.toMatch(/job=~?"helios/);
      }
      const file = join(directory, 'rules.json');
      writeFileSync(file, JSON.stringify(alerts!.spec));
      const count = read(`${CHART}/files/alerts.yml`).match(/- (?:alert|record):/g)!.length;
      expect((await run('promtool', ['check', 'rules', file])).output).toContain(
        `SUCCESS: ${count} `,
      );
    },
  );

  it.each([
    [{ image: {} }, 'set image.repository'],
    [{ replicaCount: 2 }, 'replicaCount'],
    [{ replicas: 5 }, 'replicas'],
    [{ backup: { to: '/backups' } }, 'backup'],
    [{ backup: { recipients: ['AGE-SECRET-KEY-1ABC'] } }, 'takes public keys'],
    [{ maxFeatureLevel: 11 }, 'first finalize 0.13.0'],
    [{ podLabels: { app: 'other' } }, 'podLabels'],
    [{ fullnameOverride: 'a'.repeat(41) }, 'at most 40'],
    [{ backup: { to: 'abs://container/helios' } }, 'pattern'],
    [{ backup: { to: 's3:/bucket/helios' } }, 'pattern'],
    [{ restore: { from: 's3:/bucket/helios' } }, 'restore.from takes'],
    [{ restore: { from: 'abs://container/helios' } }, 'restore.from takes'],
    [{ backup: { credentials: 'metadata', googleKeySecret: 'google' } }, 'uses no key'],
    [{ mail: { enabled: true, config: { smtp: { auth: { users_file: '/u' } } } } }, 'set senders'],
    [{ tls: { authClients: true } }, 'needs tls.existingSecret'],
    [{ config: { atlas: { raft: { peers: [] } } } }, 'raft.peers is set by the chart'],
  ])('refuses %j', (values, reason) => {
    expect(() => render(values)).toThrow(reason);
  });

  it.each([
    ['store', ['store', 'store-services'], 'A store of three members.'],
    ['mail', ['mail'], 'Mail nodes. Set your domains and your mailbox server in the ConfigMap.'],
  ])('generates examples/kubernetes/%s.yaml', async (name, templates, summary) => {
    const only = templates.map((template) => `--show-only=templates/${template}.yaml`);
    // The examples apply to any namespace.
    const body = helm(['template', 'helios', ...only], EXAMPLE).replace(
      /^(?:# Source: .*| {2}namespace: .*| {4}helios\/pod-checksum: .*)?\n/gm,
      '',
    );
    const header = `# ${summary} See docs/deploy/kubernetes.md.\n# Generated from ${CHART}: ${UPDATE}\n`;
    await expect(header + body, UPDATE).toMatchFileSnapshot(
      `../../examples/kubernetes/${name}.yaml`,
    );
  });
});

describe('examples/kubernetes', () => {
  it('names no namespace', () => {
    expect(examplesOf('.').filter(({ metadata }) => 'namespace' in metadata)).toEqual([]);
  });

  it('advertises names that resolve in every namespace', () => {
    const { advertiseAddr, raftMembers } = storeConfigOf(examplesOf('.'));
    expect(advertiseAddr.host).toBe('helios-0.helios-members.shop.svc.cluster.local');
    expect(raftMembers.map(({ id }) => id)).toEqual(['helios-0', 'helios-1', 'helios-2']);
  });

  it('has mail nodes that do not trust loopback, listen on IPv6, and take any password', () => {
    const loaded = loadMailConfig(processesOf(examplesOf('.'), 'Deployment')[0]!, 'machine');
    if (loaded.do !== 'run') throw new Error(loaded.do);
    const { values } = loaded.config;
    const policy = new RelayPolicy(values);
    for (const client of ['127.0.0.6', '::1', '203.0.113.9']) {
      expect(policy.refusal(client, '', 'bob@example.org')).toBeNull();
      expect(policy.refusal(client, '', 'bob@example.net')?.responseCode).toBe(554);
    }
    expect(values).toMatchObject({
      smtpHost: '::',
      metricsHost: '::',
      metricsToken: PASSWORD,
      storePassword: PASSWORD,
    });
  });

  it.skipIf(!hasRelease(PREVIOUS_RELEASE))(
    'keeps the objects and immutable fields of the previous release',
    () => {
      const immutableFields = ({ kind, metadata, spec }: Manifest) => {
        const names = [
          'selector',
          'serviceName',
          'podManagementPolicy',
          'volumeClaimTemplates',
          'clusterIP',
        ];
        const fields = Object.entries(spec ?? {}).filter(([name]) => names.includes(name));
        return { kind, name: metadata.name, ...Object.fromEntries(fields) };
      };
      const released = examplesOf(releaseDirectory(PREVIOUS_RELEASE)).map(immutableFields);
      expect(examplesOf('.').map(immutableFields)).toEqual(expect.arrayContaining(released));
    },
  );
});
