// The entry point of the mail node in a test cluster: helios-smtp with wrapped callbacks. It
// accepts any login, sends the refusals that the test has ordered, and records what it accepts.

import type { SendingApi } from '../../mail/api/sending-api.js';
import { queueIdOf } from '../../mail/message/queue-uuid.js';
import type * as Smtp from '../../mail/node/main.js';
import type { ServerOptions } from '../../mail/receive/adapter/callbacks.js';
import { json } from '../../service/response.js';
import { loadProgram, programInput } from './node-program.js';
import { API_LOGIN, SMTP_FILES_VARIABLE, SmtpFiles } from './smtp-files.js';

const files = new SmtpFiles(process.env[SMTP_FILES_VARIABLE]!);

function forTests(options: ServerOptions): ServerOptions {
  return {
    ...options,
    authMethods: ['PLAIN', 'LOGIN', 'CRAM-MD5', 'XOAUTH2'],
    // The node looks up only a user that is a string. Loopback clients may relay without one.
    onAuth: ({ username }, _session, done) => done(null, { user: { username } }),
    onData(stream, session, done) {
      const refusal = files.takeRefusal();
      if (refusal !== null) {
        const responseCode = Number(refusal.slice(0, 3));
        done(Object.assign(new Error(refusal.slice(4)), { responseCode }));
        return;
      }
      options.onData(stream, session, (error, text) => {
        // The reply ends with the queue id.
        if (!error) files.addAccepted(String(text).split(' ').at(-1)!);
        done(error, text);
      });
    },
  };
}

function apiForTests(answer: SendingApi['answer']): SendingApi['answer'] {
  const authorization = `Bearer ${API_LOGIN.name}:${API_LOGIN.password}`;
  return async (request, origin, onLogin) => {
    const refusal = request.method === 'POST' ? files.takeRefusal() : null;
    if (refusal !== null) {
      const isTemporary = refusal.startsWith('4');
      const statusCode = isTemporary ? 503 : 422;
      const name = isTemporary ? 'service_unavailable' : 'validation_error';
      return json(statusCode, { statusCode, name, message: refusal.slice(4) });
    }
    const header = (name: string) =>
      name === 'authorization' ? authorization : request.header(name);
    const response = await answer({ ...request, header }, origin, onLogin);
    const result = JSON.parse(String(response.body)) as { id?: string; data?: { id: string }[] };
    for (const { id } of result.data ?? [result]) if (id) files.addAccepted(queueIdOf(id));
    return response;
  };
}

const { main } = await loadProgram<typeof Smtp>('smtp');
const exitCode = await main(programInput, ({ api, callbacks, service }) => {
  service.reception.hasCustomServer = true;
  callbacks.customize = forTests;
  api.answer = apiForTests(api.answer.bind(api));
});
if (exitCode !== null) process.exitCode = exitCode;
