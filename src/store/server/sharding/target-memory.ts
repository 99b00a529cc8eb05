// Keeps a migration from filling its target, whose own clients would then get OOM.

import { effectiveMaxmemory } from '../info/memory-limit.js';
import type { Server } from '../server.js';
import { RefusedError } from './link.js';

/** A migration leaves this share of the target's memory limit to the target's clients. */
const HEADROOM_SHARE = 0.05;

/** The bytes that this shard can receive. A cache makes room by evicting keys. */
export function roomForMigration(server: Server): number {
  const { maxmemory, maxmemoryPolicy } = server.settings.values;
  const isCache = maxmemory > 0 && maxmemoryPolicy.startsWith('allkeys-');
  if (isCache) return Number.MAX_SAFE_INTEGER;
  const limit = Math.min(effectiveMaxmemory(server), Number.MAX_SAFE_INTEGER);
  return Math.max(
    0,
    Math.floor(limit * (1 - HEADROOM_SHARE) - server.group.machine.keyspace.bytes),
  );
}

/** The bytes of external strings that this shard can receive before they count as memory. */
export function diskRoomForMigration(server: Server): number {
  const { diskLimit, externalBytes } = server.group.machine.keyspace;
  return Math.max(0, diskLimit - externalBytes);
}

/** The keys of a migration do not fit into its target. */
export class TargetFullError extends RefusedError {
  /** Bytes. */
  readonly needed: number;

  constructor(needed: number, room: number) {
    super(`OOM ${shortageText(needed, room)}`);
    this.needed = needed;
  }
}

export function shortageText(needed: number, room: number): string {
  const mb = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MB`;
  return `the keys need ${mb(needed)}, and the target has room for ${mb(room)}`;
}
