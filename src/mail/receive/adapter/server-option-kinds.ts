// The options that createServer() accepts, and their types. The compiler keeps the list complete.

import type { SMTPServerOptions } from 'smtp-server';
import {
  aBoolean,
  aFunction,
  anObject,
  aString,
  numberFrom,
  type OptionKind,
  type OptionKinds,
} from '../../../base/library/options.js';

export type AfterCallbacks = Pick<SMTPServerOptions, 'onConnect' | 'onMailFrom' | 'onRcptTo'>;

const aNumber = numberFrom(0);
const strings: OptionKind = {
  expected: 'an array of strings',
  fits: (value) => Array.isArray(value) && value.every(aString.fits),
};
const stringOrObject = either(aString, anObject);

function either(one: OptionKind, other: OptionKind): OptionKind {
  return {
    expected: `${one.expected}, or ${other.expected}`,
    fits: (value) => one.fits(value) || other.fits(value),
  };
}

export const AFTER_KINDS: OptionKinds<AfterCallbacks> = {
  onConnect: aFunction,
  onMailFrom: aFunction,
  onRcptTo: aFunction,
};

export const SERVER_KINDS: OptionKinds<SMTPServerOptions & { after?: AfterCallbacks | undefined }> =
  {
    ...AFTER_KINDS,
    onAuth: aFunction,
    onData: aFunction,
    onSecure: aFunction,
    onClose: aFunction,
    after: anObject,

    // smtp-server
    allowInsecureAuth: aBoolean,
    authMethods: strings,
    authOptional: aBoolean,
    authRequiredMessage: aString,
    banner: aString,
    closeTimeout: aNumber,
    component: aString,
    disabledCommands: either(strings, aString),
    disableReverseLookup: aBoolean,
    greetingDelay: aNumber,
    heloResponse: aString,
    hide8BITMIME: aBoolean,
    hideDSN: aBoolean,
    hideENHANCEDSTATUSCODES: aBoolean,
    hidePIPELINING: aBoolean,
    hideREQUIRETLS: {
      expected: 'true, because the queue does not support REQUIRETLS',
      fits: (value) => value === true,
    },
    hideSize: aBoolean,
    hideSMTPUTF8: aBoolean,
    hideSTARTTLS: aBoolean,
    ignoredHosts: strings,
    lenientAddressParsing: aBoolean,
    lmtp: aBoolean,
    logger: either(aBoolean, anObject),
    maxAllowedUnauthenticatedCommands: {
      expected: 'a number, or false',
      fits: (value) => value === false || aNumber.fits(value),
    },
    maxClients: numberFrom(0, Number.POSITIVE_INFINITY),
    maxCommandLength: aNumber,
    maxRecipients: numberFrom(0, Number.POSITIVE_INFINITY),
    name: aString,
    needsUpgrade: aBoolean,
    rejectOversized: aBoolean,
    resolver: anObject,
    secure: aBoolean,
    secured: aBoolean,
    size: aNumber,
    sniOptions: anObject,
    socketTimeout: aNumber,
    useProxy: either(aBoolean, strings),
    useXClient: either(aBoolean, strings),
    useXForward: either(aBoolean, strings),

    // node:tls
    allowPartialTrustChain: aBoolean,
    ALPNCallback: aFunction,
    ALPNProtocols: anObject,
    ca: stringOrObject,
    cert: stringOrObject,
    certificateCompression: strings,
    ciphers: aString,
    clientCertEngine: aString,
    crl: stringOrObject,
    dhparam: stringOrObject,
    ecdhCurve: aString,
    enableTrace: aBoolean,
    handshakeTimeout: aNumber,
    honorCipherOrder: aBoolean,
    key: stringOrObject,
    maxVersion: aString,
    minVersion: aString,
    passphrase: aString,
    pfx: stringOrObject,
    privateKeyEngine: aString,
    privateKeyIdentifier: aString,
    pskCallback: aFunction,
    pskIdentityHint: aString,
    rejectUnauthorized: aBoolean,
    requestCert: aBoolean,
    requestOCSP: aBoolean,
    secureContext: anObject,
    secureOptions: aNumber,
    secureProtocol: aString,
    sessionIdContext: aString,
    sessionTimeout: aNumber,
    sigalgs: aString,
    SNICallback: aFunction,
    ticketKeys: anObject,

    // node:net
    allowHalfOpen: aBoolean,
    blockList: anObject,
    highWaterMark: aNumber,
    keepAlive: aBoolean,
    keepAliveInitialDelay: aNumber,
    noDelay: aBoolean,
    pauseOnConnect: aBoolean,
  };
