// The Mail view.

import { Sections, type ViewSection } from '../components/controls.js';
import { Destinations } from './destinations.js';
import { Limits } from './limits.js';
import { MailNodes } from './mail-nodes.js';
import { MailQueue } from './mail-queue.js';

const SECTIONS: readonly ViewSection[] = [
  { name: '', title: 'Queue', Page: MailQueue },
  { name: 'destinations', title: 'Destinations', Page: Destinations },
  { name: 'limits', title: 'Limits', Page: Limits },
  { name: 'nodes', title: 'Nodes', Page: MailNodes },
];

export function MailPage() {
  return <Sections sections={SECTIONS} />;
}
