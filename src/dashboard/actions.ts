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
  leaveService: 'POST v1/mail/nodes/{node}/maintenance/enter',
  returnToService: 'POST v1/mail/nodes/{node}/maintenance/exit',
  removeMailNode: 'DELETE v1/mail/nodes/{node}',
  retryMail: 'POST v1/mail/queue/retry',
  holdMail: 'POST v1/mail/queue/hold',
  releaseMail: 'POST v1/mail/queue/release',
  resendMail: 'POST v1/mail/queue/resend',
  deleteMail: 'POST v1/mail/queue/delete',
  setOverride: 'PUT v1/mail/overrides',
  removeOverride: 'DELETE v1/mail/overrides',
  addSuppressions: 'POST v1/mail/suppressions',
  removeSuppression: 'DELETE v1/mail/suppressions/{address}',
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

export type ActionName = keyof typeof ACTIONS;

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly body: object;
}

/** Fills the route's path parameters from `input`. The remaining fields form the body. */
export function requestOf(name: ActionName, input: Readonly<Record<string, unknown>>): Request {
  const [method = '', route = ''] = ACTIONS[name].split(' ');
  const body = { ...input };
  const path = route.replace(/\{(\w+)\}/g, (_, field: string) => {
    delete body[field];
    return encodeURIComponent(String(input[field]));
  });
  // mail/routes/queue.ts says why these have their own paths.
  const isByLogin = path.startsWith('v1/mail/queue/') && 'login' in body;
  return { method, path: isByLogin ? `${path}/by-login` : path, body };
}
