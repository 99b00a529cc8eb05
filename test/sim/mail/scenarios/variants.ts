// Costly scenarios that CI runs, and `npm test` skips. Each varies a situation of another scenario:
// it reaches no further branch of the mail node or the client libraries, and no mutant names it.

export const VARIANTS: readonly string[] = [
  'retries that are refused for 15 minutes follow their schedule',
  'pace: a provider takes 40 messages in 20 s, and later any number (1 nodes)',
  'pace: a provider takes 40 messages in 20 s from the address of a pool',
  'long greylisting pauses nothing',
  'a denied domain bounces at once beside a peer whose port 25 is blocked',
  'a listed node that is told 5.1.1 leaves nobody suppressed',
  'an old list over ten connections (1 nodes) loses its dead addresses',
  'an old list over ten connections (3 nodes) loses its dead addresses',
  'stalled mail: an alert if a known provider takes no connections while other mail flows',
  'stalled mail: an alert if a smarthost with no rule denies relaying while routed mail flows',
  'stalled mail: an alert if a smarthost with a rule for the domain denies relaying while routed mail flows',
  'stalled mail: an alert if a smarthost answers "451 4.7.1 Sender IP 192.0.2.1 is over quota" in the middle of a mailing',
  'stalled mail: an alert if a smarthost answers "452 4.2.2 Account over quota: daily sending quota exceeded" in the middle of a mailing',
  'stalled mail: an alert if a provider throttles all mail with a bare 450',
  'stalled mail: an alert if a smarthost denies a domain whose mail it has taken before',
  'stalled mail: no alert if the only mail of a night goes to a dead domain and to busy mailboxes',
  'stalled mail: no alert if twelve messages for one mailbox get "450 4.2.0 Postfach voll"',
  'stalled mail: no alert if twelve messages for one mailbox get "451 4.3.0 Plein"',
  'stalled mail: no alert if nine messages wait for a provider, beside many typos',
  'ordinary day: a smarthost defers mistyped domains',
  'ordinary day: an old list has five dead addresses in a row',
];
