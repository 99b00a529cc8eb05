# Sends a message as the login "shop", and verifies the delivered copy with dkimpy and the sandbox's
# DNS server. Arguments: host:port, password, mailbox directory.

import pathlib, smtplib, sys, time, uuid
import dkim, dns.message, dns.query

node, password, mailbox = sys.argv[1:]
subject = uuid.uuid4().hex
host, port = node.split(':')
with smtplib.SMTP(host, int(port), local_hostname='client.test') as smtp:
    smtp.ehlo()
    if smtp.has_extn('starttls'):
        smtp.starttls()
    smtp.login('shop', password)
    smtp.sendmail('a@example.org', 'b@example.net', f'From: a@example.org\nSubject: {subject}\n\nHi\n')


def lookup(name, timeout):
    reply = dns.query.udp(dns.message.make_query(name.decode(), 'TXT'), '127.0.0.1', timeout)
    return b''.join(reply.answer[0][0].strings)


while True:
    for file in pathlib.Path(mailbox).glob('*.eml'):
        if subject.encode() in file.read_bytes():
            print('verified:', dkim.verify(file.read_bytes(), dnsfunc=lookup))
            sys.exit()
    time.sleep(0.1)
