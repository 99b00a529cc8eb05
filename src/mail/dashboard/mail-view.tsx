// What mail adds to the dashboard: the Mail view with its sections, and a figure in the overview.

import { Sections, type ViewSection } from '../../dashboard/components/controls.js';
import { LimitLookup } from '../../dashboard/components/limit-lookup.js';
import type { DashboardView } from '../../dashboard/shell/app.js';
import { useUrl } from '../../dashboard/shell/navigation.js';
import type { ClusterDiagnosis } from '../../gateway/diagnosis/diagnosis-types.js';
import type { MailQueueFigures } from '../queue/mail-entry.js';
import { DeliveryChart, LoginDeliveryChart } from './delivery-chart.js';
import { Destinations } from './destinations.js';
import { Domains } from './domains.js';
import { mailHeadline } from './headline.js';
import { Limits } from './limits.js';
import { LoginStatsCard } from './login-stats.js';
import { Logins } from './logins.js';
import { MailHistory } from './mail-history.js';
import { MailNodes } from './mail-nodes.js';
import { MailQueue } from './mail-queue.js';
import { ConfiguredLimits, Overrides } from './overrides.js';
import { Suppressions } from './suppressions.js';

const SECTIONS: readonly ViewSection[] = [
  { name: 'history', title: 'History', Page: History },
  { name: 'queue', title: 'Queue', Page: MailQueue },
  { name: 'destinations', title: 'Destinations', Page: Destinations },
  { name: 'logins', title: 'Logins', Page: LoginsPage },
  { name: 'domains', title: 'Domains', Page: Domains },
  { name: 'suppressions', title: 'Suppressions', Page: Suppressions },
  { name: 'limits', title: 'Limits', Page: LimitsPage },
  { name: 'nodes', title: 'Nodes', Page: MailNodes },
];

export const MAIL_VIEW: DashboardView = {
  name: 'mail',
  title: 'Mail',
  Page: () => <Sections sections={SECTIONS} />,
  headline: ({ mail }: ClusterDiagnosis & { readonly mail?: MailQueueFigures | null }) =>
    mail ? mailHeadline(mail) : null,
};

function LoginsPage() {
  return (
    <>
      <Logins />
      <LoginStatsCard />
    </>
  );
}

function LimitsPage() {
  return (
    <>
      <Limits />
      <ConfiguredLimits />
      <Overrides />
      <LimitLookup />
    </>
  );
}

function History() {
  const { login } = useUrl().params;
  return (
    <>
      {login ? <LoginDeliveryChart login={login} /> : <DeliveryChart />}
      <MailHistory />
    </>
  );
}
