// Actions on queued mail, the same as in `helios-cli queue`.

import type { ActionRoute } from '../../dashboard/actions.js';
import type { Action, SearchFilter } from '../../dashboard/components/work-list.js';
import { api } from '../../dashboard/connection.js';
import { notify } from '../../dashboard/shell/notification.js';
import { MAIL_ACTIONS } from './actions.js';

export const WAITING_STATES = 'active,incoming,deferred,hold';
/** The state of a row with the failed recipients of a message whose other recipients wait. */
export const PARTLY_FAILED = 'partly-failed';
/** A longer timeout, for requests that may scan many messages. */
export const SCAN_TIMEOUT_MS = 20_000;
/** The approximate number of messages that one request examines. */
export const SCAN_SIZE = 5000;
export const ADDRESS_HINT =
  'The search takes a whole address (bob@example.net) or a whole domain (example.net).';
export const LOGIN_LABEL = 'Login, or :none';

export function messagePath(id: string): string {
  return `v1/mail/queue/${encodeURIComponent(id)}`;
}

/** Mail that is next, or is being delivered, passes through these states within seconds. */
const SENDING_STATES = ['incoming', 'active', 'deferred'];
const ALL_STATES = [...SENDING_STATES, 'hold', 'failed'];

function change(route: ActionRoute): Action['run'] {
  return async (ids, { states, filter, isSelection }) => {
    const isSending = isSelection && (states[0] === 'incoming' || states[0] === 'active');
    // Only a resend by ID alone overrides a suppression. Each kept copy is resent at most once.
    const isResend = route === MAIL_ACTIONS.resendMail;
    // A hold can be undone, so it also covers deferred mail that has become due.
    const state = isSending || route === MAIL_ACTIONS.holdMail ? SENDING_STATES : states;
    const input =
      isResend && isSelection ? { ids } : { ids, state: isResend ? ALL_STATES : state, ...filter };
    // ../routes/queue.ts says why a change by login has its own path.
    const target: ActionRoute = 'login' in input ? `${route}/by-login` : route;
    return (await api.change<{ changed: number }>(target, input)).changed;
  };
}

const QUEUE_ACTIONS: readonly Action[] = [
  {
    verb: 'Retry',
    states: ['deferred'],
    run: change(MAIL_ACTIONS.retryMail),
    text: 'Deferred messages are delivered now. This also ends the pauses of destinations.',
    done: 'to be delivered now',
    skips: 'no longer deferred',
  },
  {
    verb: 'Hold',
    states: SENDING_STATES,
    run: change(MAIL_ACTIONS.holdMail),
    text: 'They stay until somebody releases them.',
    done: 'on hold',
    skips: 'being delivered, or in another state by now',
  },
  {
    verb: 'Release',
    states: ['hold'],
    run: change(MAIL_ACTIONS.releaseMail),
    text: 'They are delivered now. This also ends the pauses of destinations.',
    done: 'released',
    skips: 'no longer on hold',
  },
  {
    verb: 'Resend',
    states: ['failed', PARTLY_FAILED],
    run: change(MAIL_ACTIONS.resendMail),
    text: 'Messages with a kept copy are sent to their failed recipients again.',
    done: 'resent',
    skips: 'no copy is kept, or the recipients are refused',
  },
  {
    verb: 'Delete',
    states: ALL_STATES,
    done: 'deleted',
    skips: 'being delivered, or in another state by now',
    text: 'They are deleted permanently. Senders are not notified.',
    run: change(MAIL_ACTIONS.deleteMail),
  },
];

/** In a search by recipient, the confirmations say what happens to the other recipients. */
export function mailActions({ to }: SearchFilter): readonly Action[] {
  if (to === undefined) return QUEUE_ACTIONS;
  return QUEUE_ACTIONS.map((action) =>
    action.verb === 'Delete'
      ? {
          ...action,
          done: `deleted for ${to}`,
          text: `${action.text} Other recipients keep their mail.`,
        }
      : { ...action, text: `${action.text} The action covers all recipients of these messages.` },
  );
}

export async function download(id: string): Promise<void> {
  try {
    const link = document.createElement('a');
    link.href = URL.createObjectURL(await api.file(`${messagePath(id)}/body`));
    link.download = `${id}.eml`;
    link.click();
    URL.revokeObjectURL(link.href);
  } catch (error) {
    notify((error as Error).message);
  }
}
