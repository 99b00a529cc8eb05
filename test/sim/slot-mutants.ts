// Faults in the moves of slots between groups (cluster/moving-slots.ts).

import type { Mutant } from './mutant.js';

const profile = 'slots';

export const SLOT_MUTANTS: readonly Mutant[] = [
  {
    name: 'target-decides',
    file: 'machine/slots.ts',
    from: 'this.arriving = { ...arriving, complete: true };',
    to:
      'this.arriving = { ...arriving, complete: true };\n' +
      '    this.#take(number, group, 1000 + number, formatSlots(arriving.slots));',
    profile,
  },
  {
    name: 'writes-after-the-freeze',
    file: 'machine/slots.ts',
    from: 'return this.leaving?.frozen === true && this.leaving.slots.has(slot);',
    to: 'return this.leaving?.frozen === true && slot < 0;',
    profile,
  },
  {
    name: 'frozen-writes-only-held-where-received',
    file: 'machine/machine.ts',
    from: "const writes = context === this.#writeContext && !command.flags.includes('readonly');",
    to: 'const writes = context === this.#readContext;',
    profile,
  },
  {
    name: 'reads-checked-where-received',
    file: 'machine/machine.ts',
    from: 'if (this.slots.map !== null) {\n      const refused = this.#refusalOfSlot',
    to: 'if (this.slots.map !== null && context === this.#writeContext) {\n      const refused = this.#refusalOfSlot',
    profile,
  },
  {
    name: 'decision-about-another-attempt',
    file: 'machine/slots.ts',
    from: 'if (leaving?.number !== number || !leaving.frozen) return GONE;',
    to: 'if (leaving === null) return GONE;',
    profile,
  },
  {
    name: 'move-that-ended-begins',
    file: 'machine/slots.ts',
    from: 'if (number <= (this.#seen.get(group) ?? 0)) return GONE;',
    to: '',
    profile,
  },
  {
    name: 'old-keys-come-back',
    file: 'machine/slots.ts',
    from: 'if (slots.some((slot) => this.old.has(slot))) {',
    to: 'if (slots.length === 0) {',
    profile,
  },
  {
    name: 'changes-are-not-sent',
    file: 'server/features/groups/slot-move.ts',
    from: 'while (this.#changed.size > 0) await this.#sendChanged();',
    to: '',
    profile,
  },
  {
    name: 'next-leader-leaves-the-move',
    file: 'server/features/groups/slot-move.ts',
    from: 'if (slots.leaving?.frozen === true) await this.#renew();',
    to: 'if (slots.leaving?.frozen === true) return;',
    profile,
  },
  {
    name: 'deadlines-as-they-are',
    file: 'server/features/groups/slot-move.ts',
    from: 'const deadline = expireAt === 0 ? 0 : Math.max(1, expireAt + this.#offset.ms);',
    to: 'const deadline = expireAt;',
    profile,
  },
  {
    name: 'decision-forgotten-before-the-target-knows-it',
    file: 'server/features/groups/groups.ts',
    from: "await this.tell(group, 'take', String(number), self, String(epoch), formatSlots(slots));",
    to: 'void [self, epoch, slots];',
    profile,
  },
  {
    name: 'target-gives-up-without-an-answer',
    file: 'server/features/groups/groups.ts',
    from: "(await this.ask(group, 'FATE', String(number)))",
    to: "(await this.ask(group, 'FATE', String(number)).catch(() => 'void'))",
    profile,
  },
  {
    name: 'restored-group-keeps-its-slots',
    file: 'replica/boot/restore.ts',
    from: 'else slots.disown();',
    to: '',
    profile,
  },
  {
    name: 'attempt-keeps-its-number',
    file: 'machine/slots.ts',
    from: '{ ...this.leaving, number: ++this.#moves, frozen: false };',
    to: '{ ...this.leaving, frozen: false };',
    profile,
  },
  {
    name: 'old-piece-is-taken-again',
    file: 'machine/slots.ts',
    from: 'if (next !== arriving.next) return GONE;',
    to: 'if (next > arriving.next) return GONE;\n    next = Math.max(next, arriving.next - 1);',
    profile,
  },
  {
    name: 'keys-of-others-are-shown',
    file: 'keyspace/database.ts',
    from: 'if (this.#keyspace.isElsewhere?.(table.keyAt(slot)!)) continue;',
    to: '',
    profile,
  },
  {
    name: 'arriving-keys-tell-of-their-expiry',
    file: 'server/features/keyspace-notifications.ts',
    from: 'if (!this.#server.group.machine.keyspace.isElsewhere?.(key)) ',
    to: '',
    profile,
  },
  {
    name: 'arriving-keys-are-evicted',
    file: 'commands/eviction.ts',
    from: 'if (keyspace.isElsewhere?.(args[i]!)) continue;',
    to: '',
    profile,
  },
  {
    name: 'arriving-keys-are-flushed',
    file: 'machine/slots.ts',
    from: 'if (this.arriving === null || !changesAll(command)) return;',
    to: "if (this.arriving === null || command.name !== '') return;",
    profile,
  },
  {
    name: 'given-before-the-target-has-everything',
    file: 'server/features/groups/slot-move.ts',
    from: "await this.#tell('complete', String(this.#next));",
    to: "this.#tell('complete', String(this.#next)).catch(() => {});",
    profile,
  },
  {
    name: 'dead-target-holds-the-freeze',
    file: 'server/features/groups/slot-move.ts',
    from: 'this.#patience = FROZEN_PATIENCE_MS;',
    to: '',
    profile,
  },
  {
    name: 'given-counts-as-void',
    file: 'machine/slots.ts',
    from: 'this.given.find((each) => each.number === number);',
    to: 'this.given.find((each) => each.number === -number);',
    profile,
  },
  {
    name: 'frozen-writes-do-not-wait',
    file: 'server/connection/slot-place.ts',
    from: "if (isUndecided && server.undecided.mayWait) return 'waits';",
    to: '',
    profile,
  },
  {
    name: 'refused-write-runs-again',
    file: 'server/connection/proposal.ts',
    from: '(error) => this.#fill(error));',
    to:
      '(error) => {\n        this.#fill(error);\n' +
      '        const unheard = { beforeApply() {}, onApplied() {}, onFailed() {} };\n' +
      '        group.write(Object.assign(Object.create(this), unheard));\n      });',
    profile,
  },
  {
    name: 'unknown-outcome-is-sent-again',
    file: 'server/connection/proposal.ts',
    from: 'session.server.executor.reject(this.entry);',
    to: 'if (session.server.group.machine.slots.leaving !== null) error = new Undecided(-1);',
    profile,
  },
  {
    name: 'blocked-clients-stay',
    file: 'server/features/blocked-clients.ts',
    from: 'if (elsewhere !== null) this.#end(waiter, elsewhere);',
    to: 'if (elsewhere !== null) continue;',
    profile,
  },
  {
    name: 'watch-outlasts-a-change-of-owner',
    file: 'keyspace/keyspace.ts',
    from: 'ownersChanged(): void {\n    this.touches.recordAll(this.#applyingIndex);',
    to: 'ownersChanged(): void {\n    if (this.size >= 0) return;',
    profile,
  },
  {
    name: 'caches-miss-a-change-of-owner',
    file: 'keyspace/keyspace.ts',
    from: 'for (const { index } of this.databases) this.#notifyAll(index, null);',
    to: '',
    profile,
  },
];
