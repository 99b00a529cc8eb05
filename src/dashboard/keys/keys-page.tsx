// The Keys view: the key browser, and memory by prefix.

import { Sections, type ViewSection } from '../components/controls.js';
import { KeyDrawer } from './key-drawer.js';
import { KeyMemory } from './key-memory.js';
import { KeySearch } from './key-search.js';

const SECTIONS: readonly ViewSection[] = [
  { name: '', title: 'Browse', Page: KeySearch },
  { name: 'memory', title: 'Memory', Page: KeyMemory },
];

export function KeysPage() {
  return (
    <>
      <Sections sections={SECTIONS} />
      <KeyDrawer />
    </>
  );
}
