// The dashboard's entry point, and the list of its views.
//
// Each view has a folder in dashboard/, or is the dashboard/ folder of its product. shell/ has the
// login, URLs and polling, and components/ what the views share. Searches and open items live in
// the URL. A component loads its own data with `useApi`, which polls only while the component is
// mounted and the browser tab is visible.

import { render } from 'preact';
import { ActivityPage } from '../../dashboard/activity/activity-page.js';
import { ClusterPage } from '../../dashboard/cluster/cluster-page.js';
import { JobsPage } from '../../dashboard/jobs/jobs-page.js';
import { KeysPage } from '../../dashboard/keys/keys-page.js';
import { OverviewPage } from '../../dashboard/overview/overview-page.js';
import { App, type DashboardView } from '../../dashboard/shell/app.js';
import { redeemLoginCode } from '../../dashboard/shell/login.js';
import { MAIL_VIEW } from '../../mail/dashboard/mail-view.js';

const VIEWS: readonly DashboardView[] = [
  { name: 'overview', title: 'Overview', Page: () => <OverviewPage views={VIEWS} /> },
  { name: 'cluster', title: 'Cluster', Page: ClusterPage },
  { name: 'keys', title: 'Keys', Page: KeysPage },
  { name: 'activity', title: 'Activity', Page: ActivityPage },
  MAIL_VIEW,
  { name: 'jobs', title: 'Jobs', Page: JobsPage },
];

// A login link that is opened in this tab changes only the fragment.
addEventListener('hashchange', redeemLoginCode);
await redeemLoginCode();
render(<App views={VIEWS} />, document.getElementById('app')!);
