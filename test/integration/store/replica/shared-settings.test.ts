// Settings that affect results are equal on all members, regardless of their configuration files
// and of which member receives CONFIG SET.

import { afterEach, describe, expect, it } from 'vitest';
import { NodeGroup, type TestNode } from './in-process-nodes.js';

let group: NodeGroup;
afterEach(() => group.stop());

const FLAGS_BY_NODE: Readonly<Record<string, readonly string[]>> = {
  'node-1': ['-maxmemory=100mb'],
  'node-2': ['-maxmemory=200mb', '-maxmemory-samples=9'],
  'node-3': ['-maxmemory=300mb'],
};

async function configGet({ client }: TestNode, name: string): Promise<string> {
  const [, text] = (await client.config('GET', name)) as [string, string];
  return text;
}

/** Waits until all nodes report the same value, and returns it. */
async function waitForAgreement(name: string): Promise<string> {
  for (;;) {
    const texts = await Promise.all(group.nodes.map((node) => configGet(node, name)));
    if (new Set(texts).size === 1) return texts[0]!;
  }
}

async function waitForLogLine({ log }: TestNode, pattern: RegExp): Promise<string> {
  for (;;) {
    const line = log.lines.find((each) => pattern.test(each));
    if (line !== undefined) return line;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

describe('three members with different files', () => {
  it("adopt the first leader's settings, and warn where their files differ", async () => {
    group = await NodeGroup.start(3, [], undefined, (id) => FLAGS_BY_NODE[id]!);
    await group.nodes[0]!.client.set('a', '1');
    const maxmemory = await waitForAgreement('maxmemory');
    const configured = (node: TestNode): string => `${100 * Number(node.id.at(-1)) * 2 ** 20}`;
    const others = group.nodes.filter((node) => configured(node) !== maxmemory);
    expect(others).toHaveLength(2);
    for (const node of others) {
      const line = await waitForLogLine(node, /"setting":"maxmemory"/);
      const change = `"toChange":"CONFIG SET maxmemory ${configured(node)}"`;
      expect(line).toContain(`"here":"${configured(node)}","cluster":"${maxmemory}",${change}`);
    }
  });

  it('stay consistent when settings are changed on each member under load', async () => {
    group = await NodeGroup.start(3, [], undefined, (id) => FLAGS_BY_NODE[id]!);
    let loaded = true;
    const load = group.nodes.map(async ({ client }, at) => {
      for (let i = 0; loaded; i++) await client.set(`k${at}:${i % 50}`, 'x'.repeat(i % 900));
    });
    for (const [at, { client }] of group.nodes.entries()) {
      const pairs = ['maxmemory-samples', `${at + 3}`, 'timeout', '7', 'maxmemory', '1gb'];
      expect(await client.call('CONFIG', 'SET', ...pairs)).toBe('OK');
      expect(await configGet(group.nodes[at]!, 'maxmemory-samples')).toBe(`${at + 3}`);
      const bad = client.call('CONFIG', 'SET', 'maxmemory-samples', '8', 'maxmemory-policy', 'no');
      await expect(bad).rejects.toThrow(/CONFIG SET failed/);
    }
    loaded = false;
    await Promise.all(load);
    expect(await waitForAgreement('maxmemory-samples')).toBe('5');
    expect(await waitForAgreement('maxmemory')).toBe(`${2 ** 30}`);
    const settings = group.nodes.map(
      ({ components }) => components.machine.dumpState().parts.settings,
    );
    expect(settings[1]).toEqual(settings[0]);
    expect(settings[2]).toEqual(settings[0]);
  });
});
