// The export `helios-atlas/testing`: a real cluster and a mailbox for the tests of applications.

export type {
  HeliosCluster,
  HeliosMailbox,
  HeliosOptions,
  MailQuery,
  ReceivedAttachment,
  ReceivedMail,
  TestNode,
} from './api.js';
export { startHelios } from './start-helios.js';
