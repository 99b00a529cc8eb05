// The MX host of example.net. It accepts all mail, saves it in mailbox/, and reports afterwards that
// "nobody" does not exist. Its argument is the host that gets the reports.

import { mkdirSync, writeFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { createTransport } from 'nodemailer';
import { SMTPServer } from 'smtp-server';

const reports = createTransport({ host: process.argv[2], port: 25, ignoreTLS: true });
mkdirSync('mailbox', { recursive: true });

function reportOn(message, recipient) {
  return `Content-Type: multipart/report; report-type=delivery-status; boundary=part

--part
Content-Type: message/delivery-status

Reporting-MTA: dns; mx.example.net

Final-Recipient: rfc822; ${recipient}
Action: failed
Status: 5.1.1

--part
Content-Type: message/rfc822

${message}
--part--
`;
}

new SMTPServer({
  disabledCommands: ['AUTH', 'STARTTLS'],
  disableReverseLookup: true,
  async onData(stream, { envelope: { mailFrom, rcptTo }, hostNameAppearsAs, remoteAddress }, done) {
    const received = `Received: from ${hostNameAppearsAs} ([${remoteAddress}])\r\n`;
    const message = received + (await text(stream));
    const [{ address }] = rcptTo;
    done();
    if (!address.startsWith('nobody@')) return writeFileSync(`mailbox/${address}`, message);
    const envelope = { from: false, to: mailFrom.address };
    await reports.sendMail({ envelope, raw: reportOn(message, address) });
  },
}).listen(25);
