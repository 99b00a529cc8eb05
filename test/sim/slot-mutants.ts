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
    from: 'const deadline = expireAt === 0 ? 0 : Math.max(1, expireAt + this.#shift);',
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
];
