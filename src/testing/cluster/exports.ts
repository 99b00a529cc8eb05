// The export `helios-atlas/testing`: a real cluster and a mailbox for the tests of applications.

export type {
  HeliosOptions,
  MailQuery,
  ReceivedAttachment,
  ReceivedMail,
  TestHelios,
  TestMailbox,
  TestNode,
} from './api.js';
export { startHelios } from './start-helios.js';
