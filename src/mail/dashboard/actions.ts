// The actions of mail's pages and their API routes. Each has a helios-cli equivalent with the same
// permissions, which test/integration/cluster/page-actions.test.ts verifies.

export const MAIL_ACTIONS = {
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
} as const;
