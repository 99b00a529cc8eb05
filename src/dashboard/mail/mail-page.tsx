// The Mail view.

import { Sections, type ViewSection } from '../components/controls.js';
import { DeliveryChart } from './delivery-chart.js';
import { Destinations } from './destinations.js';
import { Limits } from './limits.js';
import { MailHistory } from './mail-history.js';
import { MailNodes } from './mail-nodes.js';
import { MailQueue } from './mail-queue.js';

const SECTIONS: readonly ViewSection[] = [
  { name: '', title: 'Queue', Page: MailQueue },
  { name: 'history', title: 'History', Page: History },
  { name: 'destinations', title: 'Destinations', Page: Destinations },
  { name: 'limits', title: 'Limits', Page: Limits },
  { name: 'nodes', title: 'Nodes', Page: MailNodes },
];

export function MailPage() {
  return <Sections sections={SECTIONS} />;
}

function History() {
  return (
    <>
      <DeliveryChart />
      <MailHistory />
    </>
  );
}
