// `npm run tool -- kubernetes`: runs the chart and its examples on a real API server and controller
// manager, while keys are written and mail is sent. There is no kubelet: pods run as processes.

import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { startSink } from '../../e2e/smtp/next-hop.js';
import { hasPrograms } from '../../harness/programs.js';
import { builtRelease, PREVIOUS_RELEASE } from '../../harness/releases.js';
import { type RunEnvironment, runIsolated } from '../chaos/isolated-program.js';
import { ControlPlane, PROGRAMS } from './control-plane.js';
import { credentialsDrill } from './credentials-drill.js';
import { BRIDGE_ADDRESS, Emulator } from './emulator.js';
import { examplesDrill, templateDrill } from './manifests-drill.js';
import { scalingDrill } from './scaling-drill.js';
import { Site } from './site.js';
import { outageDrill, repairDrill, upgradeDrill } from './upgrade-drill.js';

const DRILLS = new Map([
  ['scaling', scalingDrill],
  ['upgrade', upgradeDrill],
  ['outage', outageDrill],
  ['repair', repairDrill],
  ['credentials', credentialsDrill],
  ['examples', examplesDrill],
  ['template', templateDrill],
]);

interface Options {
  readonly keep: boolean;
  readonly drills: readonly string[];
}

function parse(args: readonly string[]): Options {
  const options = { keep: { type: 'boolean' }, only: { type: 'string' } } as const;
  const { keep = false, only } = parseArgs({ args: [...args], options }).values;
  const drills = only?.split(',') ?? [...DRILLS.keys()];
  const unknown = drills.find((name) => !DRILLS.has(name));
  if (unknown !== undefined) throw new Error(`unknown drill ${unknown}`);
  return { keep, drills };
}

async function execute({ drills }: Options, environment: RunEnvironment): Promise<number> {
  if (!environment.network.cuttable || !hasPrograms(...PROGRAMS)) {
    console.error(`This drill needs network namespaces, and ${PROGRAMS.join(', ')}.`);
    return 1;
  }
  console.log(`Logs: ${environment.directory}`);
  const sink = await startSink({ at: { host: BRIDGE_ADDRESS, port: 25 } });
  const api = new ControlPlane(environment.directory);
  await api.start();
  const emulator = new Emulator(api, environment);
  await emulator.start();
  for (const name of drills) {
    console.log(`\n${name}`);
    const site = new Site(api, emulator, name);
    await site.create();
    await DRILLS.get(name)!(site, sink);
    await site.stopped();
  }
  return 0;
}

await runIsolated<Options>({
  file: fileURLToPath(import.meta.url),
  usage: `npm run tool -- kubernetes [--keep] [--only ${[...DRILLS.keys()]}]`,
  parse,
  prepare: () => void builtRelease(PREVIOUS_RELEASE),
  argumentsOf: (_options, args) => args,
  title: () => 'Kubernetes: a real control plane, with pods as processes',
  // All processes exit with the namespaces.
  work: (options, environment) => ({
    execute: () => execute(options, environment),
    stop: async () => {},
  }),
});
