// What all views share: the signed-in user, and the cluster state behind the status line.

import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { Overview } from '../../gateway/api-types.js';
import type { ClusterDiagnosis } from '../../gateway/diagnosis/diagnosis-types.js';
import type { EventList } from './events.js';
import type { Polled } from './polling.js';

/** The flags only hide buttons. The nodes enforce the user's ACL. */
export interface DashboardSession {
  readonly isAdmin: boolean;
  readonly mayWrite: boolean;
  readonly overview: Polled<Overview>;
  readonly diagnosis: Polled<ClusterDiagnosis>;
  readonly events: EventList;
}

export const SessionContext = createContext<DashboardSession | null>(null);

export function useSession(): DashboardSession {
  return useContext(SessionContext)!;
}
