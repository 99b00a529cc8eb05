// Turns a custom SMTP server into a Helios mail node, with a rate limit and a recipient check. Mail
// for example.org goes to the next hop, by default the mailbox of `npm start`.
// node examples/smtp-server.mjs [port [port of the next hop]]

import { SharedMail, SmtpReply } from 'helios-atlas/smtp';

const [port = '2600', nextHop = '2500'] = process.argv.slice(2);
const mail = new SharedMail({
  node_id: `own-${port}`,
  store: { url: process.env.VALKEY_URL ?? 'valkey://127.0.0.1:6379' },
  smtp: { port, hostname: 'mx.example.org', mynetworks: [], relay_domains: ['example.org'] },
  limits: [{ name: 'client', of: 'messages', by: 'client', max: 10, per: '1m' }],
  next_hop: { host: '127.0.0.1', port: nextHop },
});

const server = mail.createServer({
  onRcptTo(recipient, _session, done) {
    const isKnown = !recipient.address.startsWith('nobody@');
    done(isKnown ? null : new SmtpReply(550, '5.1.1 There is no such user'));
  },
});
await mail.start(server);
process.once('SIGTERM', () => mail.stop());
