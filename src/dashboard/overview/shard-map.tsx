// A picture of one shard: its members by zone, the leader's links, and every broken link.

import type { DiagnosedMember, DiagnosedShard } from '../../gateway/diagnosis/diagnosis-types.js';
import { Badge } from '../components/values.js';
import { count, list, pluralize, shortId, type Tone } from '../format.js';
import { tolerance } from './headlines.js';

export function ShardMap({ shard }: { shard: DiagnosedShard }) {
  const zones = [...new Set(shard.members.map(({ zone }) => zone))].sort();
  const inZone = (name: string) => shard.members.filter(({ zone }) => zone === name);
  const { value, tone } = tolerance(shard);
  return (
    <div class={shard.id === '' ? 'shard' : 'shard compact'}>
      {shard.id !== '' && (
        <div class="toolbar">
          <h3>Shard {shortId(shard.id)}</h3>
          <span class="quiet">{pluralize(shard.slots, 'slot')}</span>
          <Badge tone={tone}>{value}</Badge>
        </div>
      )}
      <div class="scroll" tabIndex={0}>
        <div class="map" style={{ '--members': shard.members.length }}>
          {shard.members.length > 1 && (
            <Links members={zones.flatMap(inZone)} leader={shard.leader} />
          )}
          {zones.map((zone) => (
            <div key={zone} class="zone" style={{ '--members': inZone(zone).length }}>
              {inZone(zone).map((member) => (
                <MemberTile key={member.id} member={member} shard={shard} />
              ))}
              {zones.some(Boolean) && <p>{zone || 'No zone set'}</p>}
            </div>
          ))}
        </div>
      </div>
    </div>
  );
}

/** One unit is the width of a member. The tiles state the same facts in text. */
function Links({ members, leader }: { members: readonly DiagnosedMember[]; leader: string }) {
  const arcs = members.flatMap((left, from) =>
    members.map((right, to) => {
      const isBroken = left.broken_links.includes(right.id);
      if (to <= from || !(isBroken || left.id === leader || right.id === leader)) return null;
      const top = 0.6 - (0.85 * (to - from)) / (members.length - 1);
      const path = `M${from + 0.5} 1C${from + 0.5} ${top} ${to + 0.5} ${top} ${to + 0.5} 1`;
      return <path key={path} d={path} class={isBroken ? 'bad' : 'good'} />;
    }),
  );
  return (
    <svg
      class="links"
      viewBox={`0 0 ${members.length} 1`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      {arcs}
    </svg>
  );
}

function toneOf({ id }: DiagnosedMember, { findings }: DiagnosedShard): Tone {
  const own = findings.filter(({ member }) => member === id);
  if (own.some(({ level }) => level === 'problem')) return 'bad';
  return own.length > 0 ? 'odd' : 'good';
}

function lagText({ lag, is_replicating: isReplicating }: DiagnosedMember): string {
  if (!isReplicating) return 'Not replicating';
  if (lag === null) return 'Lag unknown';
  return lag === 0 ? 'In sync' : `${count(lag)} ${lag === 1 ? 'entry' : 'entries'} behind`;
}

function MemberTile({ member, shard }: { member: DiagnosedMember; shard: DiagnosedShard }) {
  const { id, state, broken_links: broken } = member;
  const leads = id === shard.leader;
  const tone = state === 'down' ? 'bad' : toneOf(member, shard);
  return (
    <article class={`member ${tone} ${leads ? 'leader' : ''}`} aria-label={id}>
      <strong>{id}</strong>
      <Badge>{leads ? 'leader' : state}</Badge>
      <span class="quiet">{leads ? 'Orders writes' : lagText(member)}</span>
      {broken.length > 0 && <span class="problem">No link to {list(broken)}</span>}
    </article>
  );
}
