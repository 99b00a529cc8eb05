// The build's only way to call the bundler, so that every bundled package gets its license notice.

import { build } from 'rolldown';
import { recordPackages } from './notices.mjs';

/** Builds the bundles of one step, and records the packages that they contain. */
export async function buildBundles(step, bundles) {
  const results = await build(bundles);
  const files = results.flatMap(({ output }) => output);
  const moduleIds = files.flatMap((file) => file.moduleIds ?? []);
  recordPackages(step, moduleIds);
}
