// The Overview view: is everything all right?

import type { Overview } from '../../gateway/api-types.js';
import type { ClusterDiagnosis } from '../../gateway/diagnosis/diagnosis-types.js';
import { Advice } from '../components/advice.js';
import { Card, Empty, Loaded } from '../components/card.js';
import { Icon } from '../components/icon.js';
import { MemberNotice } from '../components/member-notice.js';
import { Meter } from '../components/values.js';
import { shortId } from '../format.js';
import type { DashboardView } from '../shell/app.js';
import { useSession } from '../shell/session.js';
import { linkTo } from '../shell/url.js';
import { headlinesOf } from './headlines.js';
import { LoadCharts } from './load-charts.js';
import { ShardMap } from './shard-map.js';

export function OverviewPage({ views }: { views: readonly DashboardView[] }) {
  const session = useSession();
  const overview = session.overview.data;
  const hasNoQuorum = overview?.cluster.health === 'no_quorum';
  // A diagnosis takes seconds while members are silent, so it may predate the loss of the quorum.
  const isOutdated =
    hasNoQuorum && (session.diagnosis.data?.shards[0]?.failure_tolerance ?? -1) >= 0;
  return (
    <>
      {hasNoQuorum && <MinorityNotice overview={overview} />}
      <Loaded from={isOutdated ? { ...session.diagnosis, isStale: true } : session.diagnosis}>
        {(diagnosis) => (
          <>
            <Headlines diagnosis={diagnosis} views={views} />
            <div class="columns">
              <Card title="Members" tools={<a href={linkTo('cluster')}>Compare nodes</a>}>
                {diagnosis.shards.map((shard) => (
                  <ShardMap key={shard.id} shard={shard} />
                ))}
              </Card>
              <Card title="Findings">
                <Findings shards={diagnosis.shards} />
              </Card>
            </div>
          </>
        )}
      </Loaded>
      {overview && <LoadCharts overview={overview} />}
    </>
  );
}

/** A partitioned node cannot tell whether the other members still have a quorum. */
function MinorityNotice({ overview: { answered_by: self } }: { overview: Overview }) {
  return (
    <MemberNotice about={self}>
      This is the view of {self}, which reaches no leader. If {self} is partitioned, the other
      members may still have a quorum. Check them before you act.
    </MemberNotice>
  );
}

function Headlines(props: { diagnosis: ClusterDiagnosis; views: readonly DashboardView[] }) {
  const { diagnosis, views } = props;
  const added = views.flatMap(({ headline }) => headline?.(diagnosis) ?? []);
  const headlines = [...headlinesOf(diagnosis.shards), ...added];
  return (
    <div class="headlines">
      {headlines.map(({ title, value, note, tone = '', share, view }) => (
        <section key={title} class={`card ${tone}`} aria-label={title}>
          <h2>{view ? <a href={linkTo(view)}>{title}</a> : title}</h2>
          <strong>{value}</strong>
          <p>{note}</p>
          {share !== undefined && <Meter share={share} />}
        </section>
      ))}
    </div>
  );
}

function Findings({ shards }: Pick<ClusterDiagnosis, 'shards'>) {
  const all = shards
    .flatMap(({ id, findings }) => findings.map((finding) => ({ ...finding, shard: id })))
    .sort((a, b) => Number(b.level === 'problem') - Number(a.level === 'problem'));
  if (all.length === 0) {
    return (
      <Empty icon="good" title="Nothing is wrong">
        All checks of <code>helios-cli doctor</code> pass.
      </Empty>
    );
  }
  return (
    <ul class="findings">
      {all.map(({ level, shard, member, what, advice }, at) => (
        <li key={at} class={level === 'problem' ? 'bad' : 'odd'}>
          <Icon name={level} />
          <div>
            <small>
              {level}
              {shard && ` · shard ${shortId(shard)}`}
            </small>
            <strong>
              {member && `${member}: `}
              <Advice text={what} />
            </strong>
            <p>
              <Advice text={advice} />
            </p>
          </div>
        </li>
      ))}
    </ul>
  );
}
