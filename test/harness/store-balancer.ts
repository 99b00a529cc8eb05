// examples/haproxy-store.cfg with other ports.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from './repository.js';

/** `front` is the balancer's port, and `nodes` are the client ports of the three nodes. */
export function balancerConfig(front: number, nodes: readonly number[]): string {
  const text = readFileSync(join(REPOSITORY, 'examples/haproxy-store.cfg'), 'utf8');
  return nodes.reduce(
    (result, port, at) => result.replace(`127.0.0.1:${6379 + at}`, `127.0.0.1:${port}`),
    text.replaceAll(':6370', `:${front}`),
  );
}
