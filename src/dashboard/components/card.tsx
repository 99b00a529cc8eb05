// Cards, and what they show while data is loading, missing or denied.

import type { ComponentChildren } from 'preact';
import { hasStatus } from '../connection.js';
import { UnansweredError } from '../members.js';
import type { Polled } from '../shell/polling.js';
import { useSession } from '../shell/session.js';
import { Icon, type IconName } from './icon.js';

interface CardProps {
  readonly title: string;
  readonly id?: string;
  /** Buttons or a search form, beside the title. */
  readonly tools?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Card({ title, id, tools, children }: CardProps) {
  return (
    <section class="card" id={id} aria-label={title}>
      <div class="card-head">
        <h2>{title}</h2>
        {tools}
      </div>
      {children}
    </section>
  );
}

interface EmptyProps {
  readonly icon?: IconName;
  readonly title: string;
  /** Explains how to get started. */
  readonly children?: ComponentChildren;
}

export function Empty({ icon, title, children }: EmptyProps) {
  return (
    <div class="empty">
      {icon && <Icon name={icon} />}
      <strong>{title}</strong>
      {children && <p>{children}</p>}
    </div>
  );
}

interface LoadedProps<Data> {
  readonly from: Pick<Polled<Data>, 'data' | 'error' | 'isStale'>;
  readonly children: (data: Data) => ComponentChildren;
}

/** Renders its children once the data has arrived, and reports errors. */
export function Loaded<Data>({ from: { data, error, isStale }, children }: LoadedProps<Data>) {
  const hasNoQuorum = useSession().overview.data?.cluster.health === 'no_quorum';
  const isWaiting = error instanceof UnansweredError || hasStatus(error, 503, 504);
  const problem = hasNoQuorum && isWaiting ? 'The cluster has no quorum.' : error?.message;
  if (hasStatus(error, 403))
    return (
      <Empty icon="lock" title="Access denied">
        {error?.message}
      </Empty>
    );
  if (data === undefined && error === undefined)
    return (
      <p class="empty" aria-busy="true">
        Loading…
      </p>
    );
  return (
    <>
      {(error || isStale) && (
        <p class={isStale ? 'problem stale-note' : 'problem'} role="status">
          {isStale && 'Not up to date: '}
          {problem ?? 'waiting for an answer.'}
        </p>
      )}
      {data !== undefined && children(data)}
    </>
  );
}
