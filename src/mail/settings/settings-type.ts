// The type of SharedMail's settings. `npx vitest run test/unit/config -u` generates the members of
// the interface from settings.ts.

import type { LimitRow, SuggestedString } from '../limits/limit.js';
import type { NoDefaultLimit } from '../limits/node-limits.js';
import type { DeliveryRows } from './setting-rows.js';

/** A duration with units, such as `1h30m`. */
type Duration = string | 0;
/** A single value or a list. */
type Texts = string | readonly (string | number)[];
/** Each item is an object, or a string in command-line syntax. */
type Items<K extends string> = string | readonly (string | number | Item<K>)[];
type Item<K extends string> = { readonly [N in K]: string | number };

/** The settings of helios-smtp, structured like its YAML file. */
export interface SharedMailSettings {
  /** Name of this node. Default: <host name> */
  readonly node_id?: string | undefined;
  readonly store?: {
    /**
     * The store: valkey[s]://[user:password@]host:port[,host:port...][/db], or a name after
     * valkey[s]+srv:// or +mdns://. Default: valkey://127.0.0.1:6379
     */
    readonly url?: string | undefined;
    /** Replaces the password in store.url, and needs no percent-encoding. */
    readonly password?: string | undefined;
    /** Connect to store.url as a Redis Cluster; also detected automatically. Default: false */
    readonly cluster?: boolean | undefined;
    /** DNS servers for valkey+srv://, as address or address:port; empty: the system resolvers. */
    readonly dns?: Texts | undefined;
    /** Discovery.secret of the store, for valkey+mdns://; list several during rotation. */
    readonly discovery_secret?: Texts | undefined;
    /** Prefer store nodes with this availability_zone; empty: no preference. */
    readonly zone?: string | undefined;
    /** Also fail over to Helios members that store.url does not list. Default: true */
    readonly learn_members?: boolean | undefined;
    /**
     * Calls move on from a store node that is silent for this long; rises while the store is slow.
     * Default: 1s
     */
    readonly command_timeout?: Duration | undefined;
    /** Prefix of rate limit keys. Default: elemta:ratelimit: */
    readonly rate_limit_prefix?: string | undefined;
    /** Prefix of all other keys. Default: helios:mail: */
    readonly namespace?: string | undefined;
    readonly tls?: {
      /** CA of the store. */
      readonly ca?: string | undefined;
      /** Client certificate for the store. */
      readonly cert?: string | undefined;
      /** Key of store.tls.cert. */
      readonly key?: string | undefined;
      /** Check the certificate of the store. Default: true */
      readonly verify?: boolean | undefined;
    };
    /** A file with store.url. */
    readonly url_file?: string | undefined;
    /** A file with store.password. */
    readonly password_file?: string | undefined;
    /** A file with store.discovery_secret. */
    readonly discovery_secret_file?: string | undefined;
  };
  readonly smtp?: {
    /** Address to listen on; 0.0.0.0: all of IPv4; :: all of IPv4 and IPv6. Default: 127.0.0.1 */
    readonly host?: string | undefined;
    /** SMTP port. Default: 2525 */
    readonly port?: number | string | undefined;
    /**
     * Replaces smtp.port: 25 for relay; 587 and 465 for authenticated submission; others as
     * submission:2587.
     */
    readonly ports?: Items<'purpose' | 'port'> | undefined;
    /** Host name announced in SMTP. Default: <host name> */
    readonly hostname?: string | undefined;
    /** Text after the host name in the greeting. Default: Helios */
    readonly banner?: string | undefined;
    /** Larger messages get 552. Default: 25mb */
    readonly max_message_size?: number | string | undefined;
    /** Maximum recipients per message; further ones get 452. Default: 100 */
    readonly max_recipients?: number | string | undefined;
    /**
     * Maximum concurrent connections; beyond it, the client with the most gets 421. Default: 1000
     */
    readonly max_clients?: number | string | undefined;
    /** Idle time after which a client is disconnected (RFC 5321 asks for 5m). Default: 5m */
    readonly idle_timeout?: Duration | undefined;
    /** How long shutdown waits for running transactions and deliveries. Default: 20s */
    readonly drain_timeout?: Duration | undefined;
    /** Clients that may relay to any domain without authentication. Default: 127.0.0.0/8,::1 */
    readonly mynetworks?: Texts | undefined;
    /** Domains that any client may send to, including subdomains; .example.org: subdomains only. */
    readonly relay_domains?: Texts | undefined;
    /**
     * Envelope sender domains that mynetworks and authenticated users may use, including
     * subdomains; empty: any.
     */
    readonly sender_domains?: Texts | undefined;
    /**
     * Addresses or networks of load balancers that send a PROXY protocol header (version 1 or 2).
     */
    readonly proxy_from?: Texts | undefined;
    /** Clients and sender domains exempt from rate limits, greylisting and smtp.deny. */
    readonly allow?: Texts | undefined;
    /** Clients and sender domains to reject. */
    readonly deny?: Texts | undefined;
    /** Greylisting delay: how long mail from an unknown client gets 450. Default: 0 */
    readonly greylist?: Duration | undefined;
    readonly greylist_exempt?: {
      /** Clients that skip greylisting, by confirmed name or address; limits still apply. */
      readonly clients?: Texts | undefined;
      /** Files of clients that skip greylisting, such as postgrey's whitelist_clients. */
      readonly client_files?: Texts | undefined;
      /** Files of recipients that skip greylisting, such as postgrey's whitelist_recipients. */
      readonly recipient_files?: Texts | undefined;
    };
    /** DNSBL zones checked for untrusted clients, as bl.example or, with a weight, bl.example*2. */
    readonly dns_lists?: Items<'zone' | 'weight'> | undefined;
    /** Total DNSBL weight at which a client is rejected. Default: 1 */
    readonly dns_lists_threshold?: number | string | undefined;
    readonly tls?: {
      /** Certificate for STARTTLS. */
      readonly cert?: string | undefined;
      /** Key of smtp.tls.cert. */
      readonly key?: string | undefined;
    };
    readonly auth?: {
      /** Users for SMTP AUTH, in addition to the shared logins. */
      readonly users?: Items<'name' | 'hash'> | undefined;
      /**
       * Senders per user, as ann:ann@example.org, ann:@example.org or app:*; or any. Users need it
       * with lists.secret or several DKIM domains.
       */
      readonly senders?: Items<'user' | 'sender'> | undefined;
      /** Require authentication. Default: false */
      readonly required?: boolean | undefined;
      /** Allow AUTH on unencrypted connections. Default: false */
      readonly allow_without_tls?: boolean | undefined;
      /** A file with smtp.auth.users. */
      readonly users_file?: string | undefined;
    };
    readonly api?: {
      /** Port of the sending API, which takes mail over HTTP and HTTPS. Default: off */
      readonly port?: SuggestedString<'number' | 'off'> | undefined;
      /** Address of the sending API. Default: <smtp.host> */
      readonly host?: string | undefined;
      /**
       * Addresses or networks of reverse proxies that set X-Forwarded-For and X-Forwarded-Proto.
       */
      readonly proxies?: Texts | undefined;
    };
  };
  readonly proxy?: {
    /** Port for helios-proxy, open only while one runs; 0: any free port. Default: 0 */
    readonly port?: number | string | undefined;
    /**
     * Where helios-proxy reaches this node. Default: <smtp.host, or the first address of this
     * machine>
     */
    readonly address?: string | undefined;
    /**
     * Share of the clients that helios-proxy gives to this node, relative to the other nodes.
     * Default: 1
     */
    readonly weight?: number | string | undefined;
    /** Region of this node; helios-proxy prefers nodes of its own region. */
    readonly region?: string | undefined;
  };
  /**
   * Rate limits shared by all nodes; a list keeps each default unless it has its name, or its of
   * and by. name=ip max=unlimited turns one off. Default: name=ip of=connections by=client max=100
   * per=1m, name=logins of=failed-logins by=client max=10 per=15m
   */
  readonly limits?: readonly (LimitRow | NoDefaultLimit)[] | undefined;
  readonly sessions?: {
    /** How long a dead node's sessions stay listed. Default: 1m */
    readonly ttl?: Duration | undefined;
  };
  readonly queue?: {
    /**
     * Retry delays, with 10% jitter; the message bounces after the last one, unless ... repeats it.
     * Default: 1m,5m,15m,30m,1h,...
     */
    readonly retry_schedule?: Texts | undefined;
    /** A message of this age gets its last delivery attempt. Default: 120h */
    readonly max_age?: Duration | undefined;
    /**
     * With a larger queue, new mail gets 452; auto: what the store's disk can hold; 0: no limit.
     * Default: auto
     */
    readonly max_size?: SuggestedString<'size' | 'auto'> | undefined;
    /**
     * Idempotency keys that one login may use in 24 hours; further mail with a key gets 452.
     * Default: 500000
     */
    readonly max_idempotency_keys?: number | string | undefined;
    /** Time in the queue after which the sender gets one delay warning. Default: 4h */
    readonly delay_warning?: Duration | undefined;
    /**
     * Hold mail from mynetworks and authenticated users that a smarthost refuses for a cause in
     * queue.hold_causes, instead of bouncing it. Default: false
     */
    readonly hold_refused?: boolean | undefined;
    /**
     * What queue.hold_refused holds: a refused sender, account or quota, relay access, or client
     * address. Default: sender,account,relay,client
     */
    readonly hold_causes?: Texts | undefined;
    /** A worker that does not renew its lease within this time is considered dead. Default: 60s */
    readonly lease?: Duration | undefined;
    /** Concurrent deliveries; 0: this node only accepts mail. Default: 100 */
    readonly concurrency?: number | string | undefined;
    /** Maximum connections to one smarthost or provider, across all nodes. Default: 20 */
    readonly destination_concurrency?: number | string | undefined;
    /**
     * Messages per minute to one smarthost or provider, across all nodes; 0: no limit. Default: 0
     */
    readonly destination_rate?: number | string | undefined;
    /**
     * How long clients wait for the store before it counts as down and mail gets 451. Default: 5s
     */
    readonly commit_timeout?: Duration | undefined;
    /** How long the parts of an incomplete message are kept. Default: 30m */
    readonly orphan_ttl?: Duration | undefined;
    /** How long failed messages are listed, and kept for a resend. Default: 168h */
    readonly failed_retention?: Duration | undefined;
  };
  readonly dkim?: {
    /**
     * DKIM keys by author's domain, for mail from mynetworks and authenticated users:
     * example.org:mail:/etc/helios/dkim.pem.
     */
    readonly keys?: Items<'domain' | 'selector' | 'file'> | undefined;
  };
  readonly rewrite?: {
    /**
     * Replacements for envelope senders of mynetworks and authenticated users:
     * root@host.local:ops@example.org; the sender * is a catch-all.
     */
    readonly senders?: Items<'sender' | 'replacement'> | undefined;
    /** More replacements, in the format of Postfix's generic and sender_canonical tables. */
    readonly sender_files?: Texts | undefined;
    /** Also rewrite From, Sender and Reply-To, before DKIM signing. Default: false */
    readonly from_header?: boolean | undefined;
    /** Bounces to the catch-all sender contain the message, not only its header. Default: false */
    readonly return_body_to_catch_all?: boolean | undefined;
    /**
     * Recipient aliases for mail from mynetworks and authenticated users: root:ann@example.org
     * bob@example.org.
     */
    readonly aliases?: Items<'recipient' | 'targets'> | undefined;
    /** More aliases, in the format of Postfix's aliases and virtual tables. */
    readonly alias_files?: Texts | undefined;
    /**
     * Mailboxes that get all of that mail and all bounces instead of the recipients, as for
     * staging.
     */
    readonly redirect_to?: Texts | undefined;
    /** Header fields to remove from that mail. */
    readonly remove_headers?: Texts | undefined;
    /** Header fields to add to that mail; they replace fields of the same name. */
    readonly set_headers?: Items<'name' | 'value'> | undefined;
    /** Omit the client's name and address from the Received fields of that mail. Default: false */
    readonly hide_client?: boolean | undefined;
  };
  readonly recipients?: {
    /**
     * Valid recipients in smtp.relay_domains: ann@example.org, or example.org for all; others in
     * these domains get 550.
     */
    readonly list?: Texts | undefined;
    /** File of valid recipients, one per line; reloaded when it changes. */
    readonly file?: string | undefined;
    /**
     * Recipient verification for untrusted clients and domains without a list; always: 450 if the
     * next hop is unavailable. Default: if-reachable
     */
    readonly verify?: SuggestedString<'never' | 'if-reachable' | 'always'> | undefined;
    /**
     * Sender of recipient verification probes; the default domain is smtp.hostname; <>: the null
     * sender. Default: double-bounce
     */
    readonly probe_sender?: string | undefined;
  };
  readonly filter?: {
    /** HTTP address of an rspamd that checks each message, such as http://127.0.0.1:11333. */
    readonly url?: string | undefined;
    /** What to do with mail while rspamd is unavailable; defer: 451. Default: defer */
    readonly on_error?: SuggestedString<'defer' | 'accept'> | undefined;
    /** How long rspamd may take; less than nodes.reply_timeout of helios-proxy. Default: 20s */
    readonly timeout?: Duration | undefined;
    /** Larger messages pass unchecked; keep it at or below max_message of rspamd. Default: 50mb */
    readonly max_size?: number | string | undefined;
  };
  readonly next_hop?: {
    /** Smarthost; empty: deliver to the MX hosts of the recipient's domain. */
    readonly host?: string | undefined;
    /** Port of next_hop.host; without a host, of mail exchangers. Default: 25 */
    readonly port?: number | string | undefined;
    /** Next hops by recipient domain: example.org:10.0.0.5:2525, .example.org:mx. */
    readonly routes?: DeliveryRows['routes'] | undefined;
    /**
     * Outbound TLS policy; opportunistic: if the server offers it, with any certificate. Default:
     * opportunistic
     */
    readonly tls?: SuggestedString<'none' | 'opportunistic' | 'required' | 'implicit'> | undefined;
    /** TLS policy by recipient domain or next hop: bank.example:required. */
    readonly tls_rules?: Items<'domain' | 'tls'> | undefined;
    /** Check the certificate when TLS is required or implicit. Default: true */
    readonly tls_verify?: boolean | undefined;
    /** Additional CAs trusted for next hops. */
    readonly tls_ca?: string | undefined;
    /** Client certificate for next hops that ask for one. */
    readonly tls_cert?: string | undefined;
    /** Key of next_hop.tls_cert. */
    readonly tls_key?: string | undefined;
    /** From the second attempt, deliver in plaintext if opportunistic TLS fails. Default: false */
    readonly tls_fallback?: boolean | undefined;
    /**
     * DNS servers for mail exchangers and smtp.dns_lists, as address or address:port; empty: the
     * system resolvers.
     */
    readonly dns?: Texts | undefined;
    /** User name at the smarthost; a remote host needs valid TLS, unless next_hop.tls is none. */
    readonly user?: string | undefined;
    /** Password of next_hop.user. */
    readonly password?: string | undefined;
    /**
     * Logins by next hop or by sender; remote hops need valid TLS: smtp.isp.example:587
     * user:password.
     */
    readonly logins?: Items<'host' | 'user' | 'password'> | undefined;
    /**
     * OAuth 2 logins: host or sender, user, token_url, client_id, client_secret, refresh_token,
     * scope.
     */
    readonly oauth?: DeliveryRows['oauth'] | undefined;
    /**
     * Smarthosts by envelope sender, as ann@example.org:smtp.isp.example:587; next_hop.routes takes
     * precedence.
     */
    readonly sender_routes?: DeliveryRows['sender_routes'] | undefined;
    /** Smarthost for mail whose next hop is unreachable or defers it. */
    readonly fallback?: string | undefined;
    /**
     * Local address of outgoing SMTP connections, or one for each IP version with a space between;
     * empty: chosen by the operating system.
     */
    readonly source_address?: string | undefined;
    /** Name in EHLO; empty: smtp.hostname. */
    readonly helo?: string | undefined;
    /**
     * Pools of source addresses, one item for each address: name, address, helo, warm_up, overflow,
     * public_address.
     */
    readonly pools?: DeliveryRows['pools'] | undefined;
    /** Pools by login, as newsletter:bulk; takes precedence over the pool of a sender route. */
    readonly login_pools?: Items<'login' | 'pool'> | undefined;
    /**
     * Concurrency, rate (per minute), messages_per_connection and recipients_per_message for a
     * domain or an mx pattern, across all nodes.
     */
    readonly limits?: DeliveryRows['limits'] | undefined;
    /** Timeout for a server to respond; the reply to the end of DATA always gets 10m. Default: 0 */
    readonly timeout?: Duration | undefined;
    /**
     * Extra time that shutdown waits for replies to messages that were sent in full. Default: 40s
     */
    readonly drain_timeout?: Duration | undefined;
    /** This node's addresses outside NAT, for helios-cli smtp domains check. */
    readonly public_addresses?: Texts | undefined;
    /** A file with next_hop.password. */
    readonly password_file?: string | undefined;
    /** A file with next_hop.logins. */
    readonly logins_file?: string | undefined;
    /** A file with next_hop.oauth. */
    readonly oauth_file?: string | undefined;
  };
  readonly lists?: {
    /**
     * Enables and decrypts the logins, DKIM keys and shared settings in the store; list several
     * during rotation.
     */
    readonly secret?: Texts | undefined;
    /** A file with lists.secret. */
    readonly secret_file?: string | undefined;
  };
  readonly suppressions?: {
    /**
     * Refuse suppressed recipients, and suppress those that are unknown or complain. Default: false
     */
    readonly enabled?: boolean | undefined;
    /** How long a bounce suppresses its recipient. Default: 720h */
    readonly max_age?: Duration | undefined;
  };
  readonly history?: {
    /** Record what happens to each message. Default: true */
    readonly enabled?: boolean | undefined;
    /** How long events are kept. Default: 168h */
    readonly max_age?: Duration | undefined;
    /** Store memory for the history; a message takes up to about 1 KB. Default: 32mb */
    readonly max_size?: number | string | undefined;
    /** Also record subjects. Default: false */
    readonly subjects?: boolean | undefined;
    /** HTTP endpoints that receive events: url, secret, events, login. */
    readonly webhooks?: DeliveryRows['webhooks'] | undefined;
    /** A file with history.webhooks. */
    readonly webhooks_file?: string | undefined;
  };
  readonly bounces?: {
    /**
     * Sender domains whose late bounces the nodes accept and read; .example.org: its subdomains.
     */
    readonly return_domains?: Texts | undefined;
    /** Logins whose SMTP mail leaves with an envelope sender in a return domain; *: all logins. */
    readonly return_path_logins?: Texts | undefined;
    /**
     * Logins that get no bounce for a failure that a webhook acknowledges within an hour; *: all
     * with their own webhook.
     */
    readonly webhook_logins?: Texts | undefined;
    /**
     * Sender addresses or domains that get no bounce for a failure that a webhook acknowledges
     * within an hour.
     */
    readonly webhook_senders?: Texts | undefined;
  };
  readonly metrics?: {
    /** Address of the HTTP listener. Default: 127.0.0.1 */
    readonly host?: string | undefined;
    /** HTTP: /metrics /healthz /livez /readyz /sessions /queue /nodes. Default: 8080 */
    readonly port?: number | string | undefined;
    /** Password for /sessions /queue /nodes; without it nobody can read or change queued mail. */
    readonly token?: string | undefined;
    /** A file with metrics.token. */
    readonly token_file?: string | undefined;
  };
  readonly log?: {
    /** Minimum log level. Default: info */
    readonly level?: SuggestedString<'debug' | 'info' | 'warn' | 'error' | 'silent'> | undefined;
    /** Log format. Default: text */
    readonly format?: SuggestedString<'text' | 'json'> | undefined;
  };
}
