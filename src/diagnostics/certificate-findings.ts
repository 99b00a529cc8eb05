// `doctor` checks for certificates that expire soon: the members' own, and those of their clients.

import type { InfoName } from '../base/protocol/info-names.js';
import { pluralize } from '../base/text/quantities.js';
import { listIn, type MemberView, type StoreView } from './cluster-view.js';
import type { Finding } from './findings.js';

const WARNING_DAYS = 30;
const RENEW = 'Run helios-cli init renew, then helios-cli deploy --keep-release.';

interface OwnCertificate extends Pick<Finding, 'advice' | 'deployedAdvice'> {
  readonly field: InfoName;
  readonly subject: string;
}

const OWN_CERTIFICATES: readonly OwnCertificate[] = [
  {
    field: 'tls_certificate_days_left',
    subject: 'its certificate',
    advice: 'Replace tls-cert-file and tls-key-file, then send SIGHUP. Clients stay connected.',
    deployedAdvice: `${RENEW} Clients stay connected.`,
  },
  {
    field: 'raft_certificate_days_left',
    subject: 'its member certificate',
    advice: 'Renew raft.tls_cert_file. An expired certificate cannot admit a new or wiped member.',
  },
  {
    field: 'raft_ca_days_left',
    subject: 'the CA of its member certificate',
    advice: 'Renew raft.tls_ca_file. An expired CA cannot admit a new or wiped member.',
  },
];

export function certificateFindings({ members }: StoreView): Finding[] {
  return [...members.flatMap(checkOwnCertificates), ...checkClientCertificates(members)];
}

function checkOwnCertificates({ id, info }: MemberView): Finding[] {
  return OWN_CERTIFICATES.flatMap(({ field, subject, ...advice }): Finding[] => {
    const days = Number(info?.get(field) ?? Number.NaN);
    if (!(days < WARNING_DAYS)) return [];
    const level = days < 0 ? 'problem' : 'warning';
    return [{ level, member: id, what: `${subject} ${expiryText(days)}`, ...advice }];
  });
}

/** Only warns, even after the expiry: the client may have a new certificate for its reconnect. */
function checkClientCertificates(members: readonly MemberView[]): Finding[] {
  const expiring = members
    .flatMap(({ info }) => listIn(info, 'tls_client_certificate'))
    .map((text) => {
      const [, days, host, subject] =
        /^days_left=(-?\d+),host=([^,]*),subject=(.*)$/.exec(text) ?? [];
      return { days: Number(days), host, subject };
    })
    .filter(({ days }) => days < WARNING_DAYS)
    .sort((a, b) => a.days - b.days);
  // A client may be connected to several members.
  const distinct = expiring.filter(
    ({ subject }, at) => expiring.findIndex((other) => other.subject === subject) === at,
  );
  const effect = 'After the expiry, the client cannot reconnect.';
  return distinct.map(({ days, host, subject }) => ({
    level: 'warning',
    member: '',
    what: `the certificate of the client "${subject}" at ${host} ${expiryText(days)}`,
    advice: `${effect} Renew its certificate. This warning ends when it connects with the new one.`,
    deployedAdvice:
      `${effect} ${RENEW} Give each application its new files. This warning ends when the ` +
      'client connects with them, at the latest after helios-cli deploy --restart.',
  }));
}

function expiryText(days: number): string {
  if (days < 0) return 'has expired';
  return `expires ${days < 1 ? 'within a day' : `in ${pluralize(days, 'day')}`}`;
}
