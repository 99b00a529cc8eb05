// Translates the settings of version 0.1.0 into current settings.

import type { SettingSource, Sources } from '../../config/sources.js';
import { legacySettings } from './legacy-settings.js';
import { type MailSettings, mailSettings } from './settings.js';

type MailSources = Sources<MailSettings>;

const CHANGED_DEFAULTS: Readonly<Partial<Record<keyof MailSettings, string>>> = {
  smtpHost: 'smtp.host: only this machine can connect; the default of 0.1.0 is 0.0.0.0',
  metricsHost: 'metrics.host: only this machine can connect; the default of 0.1.0 is 0.0.0.0',
  nextHopHost:
    "next_hop.host: mail goes to the mail exchangers of the recipient's domain; the default of " +
    '0.1.0 is 127.0.0.1',
};

export function applyLegacySettings(sources: MailSources): void {
  translateRecipientDomains(sources);
  translateRateLimit(sources);
  if (Object.values(legacySettings).every((row) => sources.givenTo(row) === undefined)) return;
  for (const [key, what] of Object.entries(CHANGED_DEFAULTS)) {
    if (!isGiven(sources, key as keyof MailSettings)) sources.notes.push(what);
  }
}

function isGiven(sources: MailSources, key: keyof MailSettings): boolean {
  return sources.givenTo(mailSettings[key]) !== undefined;
}

/** In 0.1.0 the allowed recipient domains applied to all clients, including local ones. */
function translateRecipientDomains(sources: MailSources): void {
  const given = sources.givenTo(legacySettings.recipientDomains);
  if (given === undefined) return;
  if (given.text === '') {
    const what = 'is empty, which let everybody send to every domain';
    const expectation =
      'expected smtp.relay_domains, and smtp.mynetworks for clients that may do so';
    sources.problems.add(given.label, `${what}; ${expectation}`);
    return;
  }
  setTranslated(sources, 'relayDomains', given, given.text);
  if (!isGiven(sources, 'mynetworks'))
    sources.give(mailSettings.mynetworks, { ...given, text: '' });
}

function translateRateLimit(sources: MailSources): void {
  const { rateMax, rateWindow, rateCount, rateExempt } = legacySettings;
  const [given] = [rateMax, rateWindow, rateCount].flatMap((row) => sources.givenTo(row) ?? []);
  if (given !== undefined) {
    const max = sources.textOf(rateMax);
    const of = sources.textOf(rateCount).toLowerCase();
    const limit = `name=ip of=${of}s by=client max=${max} per=${sources.textOf(rateWindow)}`;
    const others = mailSettings.limits.fallback.split(', ').filter((row) => !/name=ip /.test(row));
    const limits = Number(max) === 0 ? others : [limit, ...others];
    setTranslated(sources, 'limits', given, limits.join(', '));
  }
  const exempt = sources.givenTo(rateExempt);
  if (exempt !== undefined) setTranslated(sources, 'allow', exempt, exempt.text);
}

/** A flag or environment variable with the current name takes precedence over the file. */
function setTranslated(
  sources: MailSources,
  key: keyof MailSettings,
  given: SettingSource,
  text: string,
): void {
  const row = mailSettings[key];
  const before = sources.givenTo(row);
  if (before?.source === given.source) {
    const what = `duplicates ${before.label}; expected only that`;
    sources.problems.add(given.label, what);
  } else if (before === undefined) sources.give(row, { ...given, text });
}
