// The nodes side by side: a column for each, a row for each fact.

import type { Member, Overview } from '../../gateway/api-types.js';
import { Card, Loaded } from '../components/card.js';
import { Button } from '../components/controls.js';
import { Badge } from '../components/values.js';
import { useSession } from '../shell/session.js';
import { shardsText } from '../shell/summary.js';
import { addNode, makeLeader, removeNode, writeSnapshot } from './node-actions.js';
import { nodeFacts } from './node-facts.js';

export function Nodes() {
  const { overview, isAdmin } = useSession();
  const { data } = overview;
  const tools = isAdmin && data && (
    <Button onClick={() => addNode(data.cluster.voters)}>Add a node</Button>
  );
  return (
    <Card title="Nodes" tools={tools}>
      {data && shardsText(data) !== '' && <p class="quiet">{shardsText(data)}</p>}
      <Loaded from={overview}>{(loaded) => <Comparison overview={loaded} />}</Loaded>
    </Card>
  );
}

function Comparison({ overview }: { overview: Overview }) {
  const { isAdmin } = useSession();
  const { members, time } = overview;
  return (
    <div class="scroll" tabIndex={0}>
      <table id="nodes">
        <thead>
          <tr>
            <td />
            {members.map(({ id }) => (
              <th key={id} scope="col">
                {id}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {nodeFacts.map(({ name, cell }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              {members.map((member) => {
                const { text, tone, hint } = cell(member, members, time);
                return (
                  <td key={member.id} title={hint}>
                    {tone ? <Badge tone={tone}>{text}</Badge> : text}
                  </td>
                );
              })}
            </tr>
          ))}
          {isAdmin && (
            <tr>
              <td />
              {members.map((member) => (
                <NodeButtons key={member.id} member={member} />
              ))}
            </tr>
          )}
        </tbody>
      </table>
    </div>
  );
}

function NodeButtons({ member }: { member: Member }) {
  const { overview } = useSession();
  const { id, status, role, url } = member;
  const isDown = status !== 'alive';
  return (
    <td>
      <div class="toolbar">
        <Button
          about={id}
          disabled={isDown || member.is_leader || role !== 'voter'}
          onClick={() => makeLeader(member)}
        >
          Make leader
        </Button>
        <Button about={id} disabled={isDown || url === ''} onClick={() => writeSnapshot(member)}>
          Snapshot
        </Button>
        <Button
          about={id}
          disabled={overview.data?.members.length === 1}
          onClick={() => removeNode(member, overview)}
        >
          Remove
        </Button>
      </div>
    </td>
  );
}
