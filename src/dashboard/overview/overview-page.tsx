// The Overview view: is everything all right?

import { Loaded } from '../components/card.js';
import { useSession } from '../shell/session.js';
import { LoadCharts } from './load-charts.js';

export function OverviewPage() {
  return <Loaded from={useSession().overview}>{(data) => <LoadCharts overview={data} />}</Loaded>;
}
