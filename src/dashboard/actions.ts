// The dashboard's actions and their API routes. Each has a helios-cli equivalent with the same
// permissions, which test/integration/cluster/page-actions.test.ts verifies.

export const ACTIONS = {
  makeLeader: 'POST admin/cluster/transfer',
  writeSnapshot: 'POST admin/cluster/snapshot',
  addNode: 'POST admin/cluster/peers',
  removeNode: 'DELETE admin/cluster/peers',
  deleteKey: 'POST v1/keys/delete',
  expireKey: 'POST v1/keys/expire',
  setKeyRules: 'PUT v1/keys/rules',
  resetLimit: 'POST v1/limits/reset',
  addJob: 'POST v1/queues/{queue}/enqueue',
  leaseJobs: 'POST v1/queues/{queue}/lease',
  endJob: 'POST v1/ack',
  runJobs: 'POST v1/queues/{queue}/run',
  holdJobs: 'POST v1/queues/{queue}/hold',
  releaseJobs: 'POST v1/queues/{queue}/release',
  moveJobs: 'POST v1/queues/{queue}/move',
  deleteJobs: 'POST v1/queues/{queue}/delete',
  pauseQueue: 'POST v1/queues/{queue}/pause',
  resumeQueue: 'POST v1/queues/{queue}/resume',
  deleteQueue: 'DELETE v1/queues/{queue}',
} as const;

/** A method and a path, in which `{name}` stands for a field of the input. */
export type ActionRoute = `${'POST' | 'PUT' | 'DELETE'} ${string}`;

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly body: object;
}

/** Fills the route's path parameters from `input`. The remaining fields form the body. */
export function requestOf(action: ActionRoute, input: Readonly<Record<string, unknown>>): Request {
  const [method = '', route = ''] = action.split(' ');
  const body = { ...input };
  const path = route.replace(/\{(\w+)\}/g, (_, field: string) => {
    delete body[field];
    return encodeURIComponent(String(input[field]));
  });
  return { method, path, body };
}
