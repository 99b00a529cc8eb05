// The settings of SharedMail for editors and compilers. The members of the interface follow from
// settings.ts: `npx vitest run test/unit/config -u` writes them.

import type { DeliveryRows } from './deliver/setting-rows.js';
import type { LimitRow, Word } from './limits/limit.js';

/** With a unit, as in `1h30m`. */
type Duration = string | 0;
/** One, or several. */
type Texts = string | readonly (string | number)[];
/** Each is an object, or one text with its values. */
type Items<K extends string> = string | readonly (string | number | Item<K>)[];
type Item<K extends string> = { readonly [N in K]: string | number };

/** As in the YAML file of helios-smtp. */
export interface SharedMailSettings {
  /** Name of this node. Default: <host name> */
  readonly node_id?: string | undefined;
  readonly store?: {
    /**
     * The store: valkey[s]://[user:password@]host:port[,host:port...][/db], or
     * valkey[s]+srv://name. Default: valkey://127.0.0.1:6379
     */
    readonly url?: string | undefined;
    /**
     * The hosts of store.url are members of a Redis Cluster; nodes also find that out by
     * themselves. Default: false
     */
    readonly cluster?: boolean | undefined;
    /** DNS servers for valkey+srv://, as address or address:port; empty: those of the system. */
    readonly dns?: Texts | undefined;
    /** How long one command may take. Default: 1s */
    readonly command_timeout?: Duration | undefined;
    /** Prefix of the keys of limits. Default: elemta:ratelimit: */
    readonly rate_limit_prefix?: string | undefined;
    /** Prefix of all other keys. Default: helios:mail: */
    readonly namespace?: string | undefined;
    readonly tls?: {
      /** CA of the store. */
      readonly ca?: string | undefined;
      /** Our certificate. */
      readonly cert?: string | undefined;
      /** Key of store.tls.cert. */
      readonly key?: string | undefined;
      /** Check the certificate of the store. Default: true */
      readonly verify?: boolean | undefined;
    };
    /** A file with store.url. */
    readonly url_file?: string | undefined;
  };
  readonly smtp?: {
    /** Address to listen on; 0.0.0.0: all of IPv4; :: all of IPv4 and IPv6. Default: 127.0.0.1 */
    readonly host?: string | undefined;
    /** SMTP port. Default: 2525 */
    readonly port?: number | string | undefined;
    /**
     * Several in place of smtp.port: 25 for servers; 587 and 465 for users, who log in; others as
     * submission:2587.
     */
    readonly ports?: Items<'purpose' | 'port'> | undefined;
    /** Our name in SMTP. Default: <host name> */
    readonly hostname?: string | undefined;
    /** Text after our name in the greeting. Default: Helios */
    readonly banner?: string | undefined;
    /** Larger messages get 552. Default: 25mb */
    readonly max_message_size?: number | string | undefined;
    /** More in one message get 452. Default: 100 */
    readonly max_recipients?: number | string | undefined;
    /** More connections at once get 421. Default: 1000 */
    readonly max_clients?: number | string | undefined;
    /** Silent clients are disconnected (RFC 5321 asks for 5m). Default: 5m */
    readonly idle_timeout?: Duration | undefined;
    /** How long a stop waits for running transactions and deliveries. Default: 20s */
    readonly drain_timeout?: Duration | undefined;
    /** Clients that may send to any domain without login. Default: 127.0.0.0/8,::1 */
    readonly mynetworks?: Texts | undefined;
    /**
     * Domains that every client may send to, with all below them; .example.org: only those below.
     */
    readonly relay_domains?: Texts | undefined;
    /**
     * Proxies that begin each connection with a PROXY protocol v1 line, which has the client's
     * address.
     */
    readonly proxy_from?: Texts | undefined;
    /** Clients, and domains of senders, that no limit, greylist or smtp.deny applies to. */
    readonly allow?: Texts | undefined;
    /** Clients, and domains of senders, that are refused. */
    readonly deny?: Texts | undefined;
    /** How long the first mail of an unknown client is refused with 450. Default: 0 */
    readonly greylist?: Duration | undefined;
    readonly greylist_exempt?: {
      /** Clients that skip greylisting, by confirmed name or address; limits still apply. */
      readonly clients?: Texts | undefined;
      /** The same in files, such as postgrey's whitelist_clients. */
      readonly client_files?: Texts | undefined;
      /** Files of recipients that skip greylisting, such as postgrey's whitelist_recipients. */
      readonly recipient_files?: Texts | undefined;
    };
    /** Public lists of bad clients in DNS, as bl.example or bl.example*2; asked about strangers. */
    readonly dns_lists?: Items<'zone' | 'weight'> | undefined;
    /** Sum of the weights of lists from which a client is refused. Default: 1 */
    readonly dns_lists_threshold?: number | string | undefined;
    readonly tls?: {
      /** Certificate for STARTTLS. */
      readonly cert?: string | undefined;
      /** Key of smtp.tls.cert. */
      readonly key?: string | undefined;
    };
    readonly auth?: {
      /** Who may log in; empty: AUTH is not offered. */
      readonly users?: Items<'name' | 'hash'> | undefined;
      /**
       * From which addresses users may write, as ann:ann@example.org, ann:@example.org or app:*;
       * empty: from all.
       */
      readonly senders?: Items<'user' | 'sender'> | undefined;
      /** No mail without login. Default: false */
      readonly required?: boolean | undefined;
      /** Take passwords over a connection that anybody can read. Default: false */
      readonly allow_without_tls?: boolean | undefined;
      /** A file with smtp.auth.users. */
      readonly users_file?: string | undefined;
    };
  };
  readonly proxy?: {
    /** Port for helios-proxy; 0: any free one. Default: 0 */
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
    /** Where this node is; helios-proxy prefers nodes of its own region. */
    readonly region?: string | undefined;
  };
  /**
   * Limits over all nodes; a list replaces these two. Default: name=ip of=connections by=client
   * max=100 per=1m, name=logins of=failed-logins by=client max=10 per=15m
   */
  readonly limits?: readonly LimitRow[] | undefined;
  readonly sessions?: {
    /** How long a dead node's sessions stay listed. Default: 1m */
    readonly ttl?: Duration | undefined;
  };
  readonly queue?: {
    /**
     * Waits between delivery attempts, each +-10 %; after the last the sender gets a bounce, unless
     * ... repeats it. Default: 1m,5m,15m,30m,1h,...
     */
    readonly retry_schedule?: Texts | undefined;
    /** A message of this age gets its last delivery attempt. Default: 120h */
    readonly max_age?: Duration | undefined;
    /**
     * With a larger queue, new mail gets 452; auto: half of the store's memory limit; 0: no limit.
     * Default: auto
     */
    readonly max_size?: Word<'size' | 'auto'> | undefined;
    /** A sender is told once if a message waits for so long. Default: 4h */
    readonly delay_warning?: Duration | undefined;
    /** A worker that does not extend its lease for so long is considered dead. Default: 60s */
    readonly lease?: Duration | undefined;
    /** Deliveries at once; 0: this node only accepts. Default: 100 */
    readonly concurrency?: number | string | undefined;
    /** Most connections to one smarthost or provider, across all nodes. Default: 20 */
    readonly destination_concurrency?: number | string | undefined;
    /**
     * Messages per minute to one smarthost or provider, across all nodes; 0: no limit. Default: 0
     */
    readonly destination_rate?: number | string | undefined;
    /** How long a message waits for the store before 451. Default: 5s */
    readonly commit_timeout?: Duration | undefined;
    /** When parts of a message that was never completed are deleted. Default: 30m */
    readonly orphan_ttl?: Duration | undefined;
    /** How long /queue lists failed messages. Default: 168h */
    readonly failed_retention?: Duration | undefined;
  };
  readonly dkim?: {
    /**
     * Keys that sign mail of clients in mynetworks and users, by the author's domain:
     * example.org:mail:/etc/helios/dkim.pem.
     */
    readonly keys?: Items<'domain' | 'selector' | 'file'> | undefined;
  };
  readonly recipients?: {
    /**
     * Who exists in smtp.relay_domains: ann@example.org, or example.org for all; others of these
     * domains get 550.
     */
    readonly list?: Texts | undefined;
    /** The same in a file, one a line; read again when it changes. */
    readonly file?: string | undefined;
    /**
     * Who exists in domains without a list, when strangers send; always: they get 450 while it does
     * not say. Default: if-reachable
     */
    readonly ask_next_hop?: Word<'never' | 'if-reachable' | 'always'> | undefined;
    /**
     * Sender of recipient verification probes; the default domain is smtp.hostname; <>: the null
     * sender. Default: double-bounce
     */
    readonly probe_sender?: string | undefined;
  };
  readonly filter?: {
    /** HTTP address of an rspamd that checks each message, such as http://127.0.0.1:11333. */
    readonly url?: string | undefined;
    /** What becomes of mail while rspamd gives no answer; defer: 451. Default: defer */
    readonly when_away?: Word<'defer' | 'accept'> | undefined;
    /** How long rspamd may take; less than nodes.reply_timeout of helios-proxy. Default: 20s */
    readonly timeout?: Duration | undefined;
    /** Larger messages pass unchecked; rspamd takes none above its max_message. Default: 50mb */
    readonly max_size?: number | string | undefined;
  };
  readonly next_hop?: {
    /** Where mail goes; empty: to the mail exchangers (MX) of the recipient's domain. */
    readonly host?: string | undefined;
    /** Port of next_hop.host; without a host, of mail exchangers. Default: 25 */
    readonly port?: number | string | undefined;
    /** Other next hops by recipient domain: example.org:10.0.0.5:2525, .example.org:mx. */
    readonly routes?: DeliveryRows['routes'] | undefined;
    /**
     * TLS when sending; opportunistic: if the server has it, with any certificate. Default:
     * opportunistic
     */
    readonly tls?: Word<'none' | 'opportunistic' | 'required' | 'implicit'> | undefined;
    /** Other TLS by recipient domain, or by name of the next hop: bank.example:required. */
    readonly tls_rules?: Items<'domain' | 'tls'> | undefined;
    /** Check the certificate when TLS is required or implicit. Default: true */
    readonly tls_verify?: boolean | undefined;
    /** More CAs for certificates of next hops. */
    readonly tls_ca?: string | undefined;
    /**
     * DNS servers for mail exchangers and smtp.dns_lists, as address or address:port; empty: those
     * of the system.
     */
    readonly dns?: Texts | undefined;
    /** Login at the next hop, with TLS unless next_hop.tls is none. */
    readonly user?: string | undefined;
    /** Password of next_hop.user. */
    readonly password?: string | undefined;
    /**
     * Logins by next hop or by sender, sent with valid TLS only: smtp.isp.example:587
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
    /** Local address of outgoing SMTP connections; empty: chosen by the operating system. */
    readonly source_address?: string | undefined;
    /** Name in EHLO; empty: smtp.hostname. */
    readonly helo?: string | undefined;
    /**
     * Concurrency, rate (per minute) and messages_per_connection for a domain or an mx pattern,
     * across all nodes.
     */
    readonly limits?: DeliveryRows['limits'] | undefined;
    /**
     * Silence after which a server is given up; its reply to the text always has 10m. Default: 0
     */
    readonly timeout?: Duration | undefined;
    /**
     * How long a stop then still waits for servers that have a whole message and have not answered.
     * Default: 40s
     */
    readonly drain_timeout?: Duration | undefined;
    /** A file with next_hop.password. */
    readonly password_file?: string | undefined;
    /** A file with next_hop.logins. */
    readonly logins_file?: string | undefined;
    /** A file with next_hop.oauth. */
    readonly oauth_file?: string | undefined;
  };
  readonly metrics?: {
    /** Address of the HTTP listener. Default: 127.0.0.1 */
    readonly host?: string | undefined;
    /** HTTP: /metrics /healthz /readyz /sessions /queue /nodes. Default: 8080 */
    readonly port?: number | string | undefined;
    /** Password for /sessions /queue /nodes; without it nobody can read or change queued mail. */
    readonly token?: string | undefined;
    /** A file with metrics.token. */
    readonly token_file?: string | undefined;
  };
  readonly log?: {
    /** Least important line that is written. Default: info */
    readonly level?: Word<'debug' | 'info' | 'warn' | 'error' | 'silent'> | undefined;
    /** Form of a log line. Default: text */
    readonly format?: Word<'text' | 'json'> | undefined;
  };
}
