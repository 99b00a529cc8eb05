// Writes a feedback report (RFC 5965), as a mailbox provider sends it when a user complains.

/** `returned` is the message that the report is about, and `fields` are lines of the report. */
export function complaintText(returned: string, fields: readonly string[]): string {
  return [
    'Content-Type: multipart/report; report-type=feedback-report; boundary=part',
    '',
    '--part',
    '',
    'One of our users has marked this message.',
    '--part',
    'Content-Type: message/feedback-report',
    '',
    'Version: 1',
    ...fields,
    '',
    '--part',
    'Content-Type: message/rfc822',
    '',
    returned,
    '--part--',
    '',
  ].join('\r\n');
}
