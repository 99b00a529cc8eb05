// Actions on queued mail, the same as in `helios-cli queue`.

import type { ActionName } from '../actions.js';
import type { Action } from '../components/work-list.js';
import { api } from '../connection.js';
import { notify } from '../shell/notification.js';

export const WAITING_STATES = 'active,incoming,deferred,hold';
/** A longer timeout, for requests that may scan many messages. */
export const SCAN_TIMEOUT_MS = 20_000;
/** The approximate number of messages that one request examines. */
export const SCAN_SIZE = 5000;
export const LOGIN_LABEL = 'Login, or :none';

export function messagePath(id: string): string {
  return `v1/mail/queue/${encodeURIComponent(id)}`;
}

function change(name: ActionName): Action['run'] {
  return (ids, tab) => {
    if (tab === null) return api.change(name, { ids });
    const { state, filter } = tab;
    // The Waiting tab spans several states. The server picks those that the action applies to.
    const all = state === WAITING_STATES ? { all: true } : { state: [state] };
    return api.change(name, { ids, ...all, ...filter });
  };
}

/** Most failed messages have no copy, so skipping them is not a conflict with another client. */
const resend: Action['run'] = async (...args) => {
  const { changed } = await change('resendMail')(...args);
  return { changed };
};

export const MAIL_ACTIONS: readonly Action[] = [
  {
    verb: 'Retry',
    states: [WAITING_STATES, 'deferred'],
    run: change('retryMail'),
    text: 'Deferred messages are delivered now.',
    done: 'to be delivered now',
  },
  {
    verb: 'Hold',
    states: [WAITING_STATES, 'deferred'],
    run: change('holdMail'),
    text: 'They stay until somebody releases them.',
    done: 'on hold',
  },
  {
    verb: 'Release',
    states: ['hold'],
    run: change('releaseMail'),
    text: 'They are delivered now.',
    done: 'released',
  },
  {
    verb: 'Resend',
    states: ['failed'],
    run: resend,
    text: 'Messages with a kept copy are sent to their failed recipients again.',
    done: 'resent',
  },
  {
    verb: 'Delete',
    states: [WAITING_STATES, 'deferred', 'hold', 'failed'],
    done: 'deleted',
    text: 'They are deleted permanently. Senders are not notified.',
    run: change('deleteMail'),
  },
];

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
