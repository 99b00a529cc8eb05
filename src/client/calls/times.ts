// The times of the call path and of the connection below it, in ms, each with its reason.

export const TIMES = {
  /** An outage that lasts longer is not a failover. The manual's slowest client needs 5.8 s. */
  failover: 8_000,
  /** About one election. The calls then pause, which lets a client's socket timeout run. */
  overdue: 1_000,
  /** The socket timeout of the manual's clients, which a blocking command gets on top. */
  blockingGrace: 2_000,
  /** A client may have lost a probe. Earlier repeats would keep its socket timeout from firing. */
  probe: 2_500,
  /** The first pause between repeats, about the time of a leadership transfer. */
  retryMin: 25,
  /** The longest pause between repeats, and so the longest delay after an outage. */
  retryMax: 200,
  /** Probes stop once nobody has asked about a shard for this long, so a dropped store is freed. */
  forget: 60_000,
  /** An enqueue that may have run is repeated for less than the reply timeout of helios-proxy. */
  unknownCommit: 25_000,
  /** The wait on a slow but answering connection, where a repeat would only queue up. */
  backlog: 60_000,
  /** A healthy node answers far sooner, even between zones. */
  slowReply: 200,
  /** An election ends about then, so the new leader can say whether a silent node is gone. */
  silentNode: 600,
  /** The pause between searches for another node, and between looks at the pending calls. */
  search: 250,
  /** The longest pause between checks of a slow node, each of which opens a connection. */
  nodeCheck: 3_000,
  /** One node may be silent, so nobody waits longer for the opinion of all nodes. */
  survey: 1_000,
  /** A TLS handshake and a login between regions. */
  connect: 3_000,
  /** Members and zones change rarely, and each refresh costs an INFO. */
  refresh: 5_000,
  /** The default command timeout of connectStore(). It leaves a failover time for a repeat. */
  command: 5_000,
  /** The command timeout of a blocking connection, which must outlast the longest block. */
  blockingCommand: 10_000,
  /** A short command timeout must not cut off a handshake or a reload of the slots. */
  connectMin: 1_000,
  /** The pause before a reconnection grows by this much with each round of the hosts. */
  reconnectStep: 50,
  /** The longest pause before a reconnection, which adds to the length of an outage. */
  reconnectMax: 1_000,
  /** TCP keepalive finds a dead peer on an idle connection, and keeps NAT entries alive. */
  keepAlive: 5_000,
  /** The wait for a node to close its side of a connection, as in ioredis. */
  disconnect: 2_000,
  /** A DNS query may be lost, and its repeat must still fit into a failover. */
  dns: 1_000,
  /** The pause between lookups that find no host, which delays a program's start. */
  lookupRetry: 500,
  /** A node's zone and resolv.conf rarely change, and reading either costs a file descriptor. */
  cache: 60_000,
  /** The first pause after a failed login check, in which the store may reload its users. */
  loginRetryMin: 1_000,
  /** The longest such pause, so that a wrong password does not flood the store's log. */
  loginRetryMax: 30_000,
} as const;
