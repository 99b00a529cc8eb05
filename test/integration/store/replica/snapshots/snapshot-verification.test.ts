// A snapshot is read back and verified before it replaces the log. The test corrupts every seventh
// byte in turn.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import type { Disk, DiskFile } from '../../../../../src/platform/files/disk.js';
import { systemDisk } from '../../../../../src/platform/files/disk.js';
import { systemPlatform } from '../../../../../src/store/platform/platform.js';
import { eventually } from '../../../../harness/waiting.js';
import { NodeGroup } from '../in-process-nodes.js';

let group: NodeGroup | null = null;
afterEach(async () => {
  await group?.stop();
  group = null;
});

/** Flips a bit at offset `damageAt` when a new snapshot is read back. -1 disables the fault. */
function damagingDisk() {
  const state = { damageAt: -1 };
  const damaged = (file: DiskFile): DiskFile =>
    new Proxy(file, {
      get(target, name: keyof DiskFile) {
        if (name !== 'read') {
          const value = target[name];
          return typeof value === 'function' ? value.bind(target) : value;
        }
        return async (position: number, buffer: Buffer) => {
          const length = await target.read(position, buffer);
          const at = state.damageAt - position;
          if (at >= 0 && at < length) buffer[at] = buffer[at]! ^ 4;
          return length;
        };
      },
    });
  const disk: Disk = {
    ...systemDisk,
    open: async (path, options) => {
      const file = await systemDisk.open(path, options);
      return path.includes('temp-snapshot') ? damaged(file) : file;
    },
  };
  return { disk, state };
}

function files(dataDir: string): string[] {
  return readdirSync(join(dataDir, 'appendonlydir')).sort();
}

describe('a snapshot that is damaged', () => {
  it('is removed, the log stays, and the next one succeeds', async () => {
    const { disk, state } = damagingDisk();
    group = await NodeGroup.start(1, [], () => ({ ...systemPlatform, disk }));
    const [{ client, dataDir, log, components }] = group.nodes as [(typeof group.nodes)[0]];
    await client.mset('a', '1', 'b', 'text', 'c', '3');
    await client.rpush('list', 'x', 'y');
    await client.save();
    const bytes = components.store.snapshot!.bytes;
    const before = components.store.snapshot!.index;
    await client.set('d', '4');
    for (let at = 0; at < bytes; at += 7) {
      state.damageAt = at;
      await expect(client.save(), `byte ${at}`).rejects.toThrow(/Snapshot failed/);
      expect(components.store.snapshot!.index).toBe(before);
      // A manifest write may still be in progress.
      expect(files(dataDir).filter((name) => /^temp-(?!.*manifest)/.test(name))).toEqual([]);
    }
    expect(await client.info('persistence')).toMatch(/rdb_last_bgsave_status:err/);
    const tries = Math.ceil(bytes / 7);
    expect(await client.info('persistence')).toMatch(new RegExp(`snapshot_failures:${tries}\r`));
    expect(log.lines.filter((line) => line.includes('the log is kept'))).toHaveLength(tries);
    state.damageAt = -1;
    expect(await client.save()).toBe('OK');
    expect(components.store.snapshot!.index).toBeGreaterThan(before);
    expect(await client.info('persistence')).toMatch(/rdb_last_bgsave_status:ok/);
    expect(await client.get('d')).toBe('4');
  });
});

describe('a snapshot of a node that stops', () => {
  it('is aborted and deleted before shutdown, because a restart reuses its files', async () => {
    group = await NodeGroup.start(1);
    const [{ client, node, dataDir, log }] = group.nodes as [(typeof group.nodes)[0]];
    await client.mset(Array.from({ length: 300_000 }, (_, i) => `key:${i >> 1}:${i & 1}`));
    await client.bgsave();
    await eventually('it is being written', () =>
      files(dataDir).some((name) => name.startsWith('temp-snapshot')),
    );
    await node.stop(false);
    expect(files(dataDir).filter((name) => name.startsWith('temp-snapshot'))).toEqual([]);
    expect(log.lines.filter((line) => /Snapshot (written|failed)/.test(line))).toEqual([]);
  });
});
