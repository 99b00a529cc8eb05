// Mutants of features that have their own clients and checks (cluster/features.ts).

import type { Mutant } from './mutant.js';

export const FEATURE_MUTANTS: readonly Mutant[] = [
  // Blocked clients.
  {
    name: 'busy-waiters-miss-changes',
    file: 'store/server/blocking/blocked-clients.ts',
    from: 'for (const queue of waiter.missed) this.#queues.touch(queue);',
    to: '',
    profile: 'blocking',
  },
  {
    name: 'timeout-during-an-attempt',
    file: 'store/server/blocking/blocked-clients.ts',
    from: 'waiter.defer({ reply, cancelsPop });',
    to: 'this.#abandon(waiter), waiter.client.resolve(reply);',
    profile: 'blocking',
  },
  {
    name: 'timeout-abandons-an-early-pop',
    file: 'store/server/blocking/blocked-clients.ts',
    from: 'waiter.defer({ reply, cancelsPop });',
    to: 'waiter.defer({ reply, cancelsPop }), waiter.pop?.isUndoable && this.#unblockAfterGrace(waiter, reply);',
    profile: 'order',
  },

  // Scripts that scan.
  {
    name: 'free-slots-are-not-loaded',
    file: 'store/storage/rdb/reader.ts',
    from: 'table?.setLayout(slotCount, free);',
    to: '',
    profile: 'scan',
  },

  // Change feeds.
  {
    name: 'feed-runs-while-frozen',
    file: 'store/machine/feeds/feeds.ts',
    from: 'isArriving || slots.isFrozen(feed.slot)',
    to: 'isArriving',
    profile: 'feeds',
  },
  {
    name: 'suspended-keys-expire',
    file: 'store/machine/feeds/event-recorder.ts',
    from: 'this.#covering(db, key)[0]?.isSuspended ?? ',
    to: '',
    profile: 'feeds',
  },

  // Subscribers.
  {
    name: 'subscribers-stay-at-a-gap',
    file: 'store/server/pubsub/pubsub.ts',
    from: 'server.onGap(() => this.#closeAll(server));',
    to: '',
    profile: 'messages',
  },
  {
    name: 'subscribes-before-it-is-up-to-date',
    file: 'store/server/commands/pubsub.ts',
    from: 'if (client.subscribed || client.inExec || server.group.canReadNow) return run();',
    to: 'if (server.group !== null) return run();',
    profile: 'messages',
  },

  // Clients with caches.
  {
    name: 'first-reader-is-told-only',
    file: 'store/server/tracking/tracked-keys.ts',
    from: 'this.#table.setValue(slot, clients + client.slice(1));',
    to: '',
    profile: 'caches',
  },
  {
    name: 'prefixes-are-told-after-the-reply',
    file: 'store/server/tracking/tracking.ts',
    from: 'if (this.#prefixes.changedByOthers(reader)) this.#broadcast();',
    to: '',
    profile: 'caches',
  },

  // Consumer groups.
  {
    name: 'acknowledged-entries-stay-pending',
    file: 'store/keyspace/consumer-group.ts',
    from: 'pending.remove(pending.find(id));\n    this.#pending.remove(position);',
    to: '',
    profile: 'groups',
  },
  {
    name: 'new-entries-are-delivered-again',
    file: 'store/commands/streams/reads.ts',
    from: 'advance(group, stream, id, context.level);\n    if (noAck) continue;',
    to: 'if (entries.length < 3) advance(group, stream, id, context.level);\n    if (noAck) continue;',
    profile: 'groups',
  },

  // Users.
  {
    name: 'users-checked-where-received',
    file: 'store/machine/machine.ts',
    from: 'context.permissions = this.#user === null ? null',
    to: 'context.permissions = this.#user === null || this.appliesForeign ? null',
    profile: 'users',
  },
  {
    name: 'users-checked-before-the-log',
    file: 'store/machine/machine.ts',
    from: 'context.permissions = this.#user === null ? null : this.#user.permissionsAt(this.level);',
    to: 'context.permissions = null;',
    profile: 'users',
  },
  {
    name: 'reserved-keys-ignore-declarations',
    file: 'store/machine/key-privileges.ts',
    from: "this.#rules.declares('reserved', key) || isUndeclaredSecret(",
    to: 'isUndeclaredSecret(',
    profile: 'users',
  },
  {
    name: 'deleted-users-write',
    file: 'store/machine/machine.ts',
    from: 'const isGone = user?.deleted === true;',
    to: 'const isGone = false;',
    profile: 'users',
  },
  {
    name: 'number-of-a-deleted-user',
    file: 'store/machine/acl/users.ts',
    from: 'this.#byNumber.delete(user.number);',
    to: 'this.#byNumber.delete(user.number);\n    if (user.number === this.#next - 1) this.#next--;',
    profile: 'users',
  },
  {
    name: 'users-of-before-a-restart',
    file: 'store/server/configuration/shared-settings.ts',
    from: 'group.services.whenCurrent(becomeCurrent);',
    to: 'group.services.whenCurrent(() => server.clock.after(500, becomeCurrent));',
    profile: 'users',
  },
  {
    name: 'optimistic-read-without-a-read-index',
    file: 'store/server/connection/dispatch/optimistic-reads.ts',
    from: 'if (group.canReadNow) {',
    to: 'if (true) {',
    profile: 'optimistic',
  },
  {
    name: 'commands-overtake-an-optimistic-read',
    file: 'store/server/connection/dispatch/optimistic-reads.ts',
    from: 'session.backpressure.hold(HOLD.ORDER);',
    to: '',
    profile: 'optimistic',
  },
  {
    name: 'pcall-hides-a-write',
    file: 'store/commands/scripting/script-run.ts',
    from: 'optimistic.needsLog || reply instanceof ErrorReply',
    to: 'reply instanceof ErrorReply',
    profile: 'optimistic',
  },
  {
    name: 'full-entry-drops-the-next-batch',
    file: 'store/replica/writes/sequencer.ts',
    from: 'this.#peekedCount = used;',
    to: 'this.#peekedCount = cost >= this.#fullCost ? used + 1 : used;',
    profile: 'bursts',
  },
];
