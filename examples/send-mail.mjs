// Sends one message through an SMTP node.
// node examples/send-mail.mjs [host:port]

import { createTransport } from 'nodemailer';

const address = process.argv[2] ?? '127.0.0.1:2525';
// The demo nodes use self-signed certificates.
const transport = createTransport(`smtp://${address}/?tls.rejectUnauthorized=false`);

try {
  const sent = await transport.sendMail({
    from: 'alice@example.org',
    to: 'bob@example.org',
    subject: 'Hello from Helios',
    text: 'This mail was accepted by an SMTP node, queued in the cluster and delivered to the next hop.',
  });
  console.log(`${address} answered: ${sent.response}`);
} catch (error) {
  console.error(`${address} did not accept the mail: ${error.message}`);
  process.exitCode = 1;
} finally {
  transport.close();
}
