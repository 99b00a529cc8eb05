// The argument syntax of each command, for COMMAND DOCS (syntax-tree.ts) and HELP. Upper-case words
// and symbols are literals, and other words are values. [a] is optional, <a b> is a group, a | b is
// a choice, and ... repeats the preceding item. An indented line is a continuation.
//
// The syntaxes are one string instead of a field in each row, so they cost nothing at start-up.

const SYNTAXES = `
copy source destination [DB destination-db] [REPLACE]
del key ...
dump key
exists key ...
expire key seconds [NX | XX | GT | LT]
expireat key unix-time-seconds [NX | XX | GT | LT]
expiretime key
keys pattern
migrate host port key destination-db timeout [COPY] [REPLACE]
  [AUTH password | AUTH2 <username password>] [KEYS <key ...>]
move key db
object|encoding key
object|freq key
object|idletime key
object|refcount key
persist key
pexpire key milliseconds [NX | XX | GT | LT]
pexpireat key unix-time-milliseconds [NX | XX | GT | LT]
pexpiretime key
pttl key
rename key newkey
renamenx key newkey
restore key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]
scan cursor [MATCH pattern] [COUNT count] [TYPE type]
sort key [BY pattern] [LIMIT offset count] [GET pattern] ... [ASC | DESC] [ALPHA]
  [STORE destination]
sort_ro key [BY pattern] [LIMIT offset count] [GET pattern] ... [ASC | DESC] [ALPHA]
touch key ...
ttl key
type key
unlink key ...
wait numreplicas timeout
waitaof numlocal numreplicas timeout

append key value
cl.throttle key max-burst count period [quantity]
decr key
decrby key decrement
delex key [IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE ifdne-digest]
delifeq key value
digest key
get key
getdel key
getex key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds
  | PERSIST]
getrange key start end
getset key value
incr key
incrby key increment
incrbyfloat key increment
increx key [BYFLOAT float | BYINT integer] [LBOUND lowerbound] [UBOUND upperbound] [SATURATE]
  [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST]
  [ENX]
lcs key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]
mget key ...
mset <key value> ...
msetex numkeys <key value> ... [NX | XX] [EX seconds | PX milliseconds | EXAT unix-time-seconds
  | PXAT unix-time-milliseconds | KEEPTTL]
msetnx <key value> ...
psetex key milliseconds value
set key value [NX | XX | IFEQ comparison-value | IFNE ifne-value | IFDEQ ifdeq-digest
  | IFDNE ifdne-digest] [GET] [EX seconds | PX milliseconds
  | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]
setex key seconds value
setnx key value
setrange key offset value
strlen key
substr key start end

bitcount key [start [end [BYTE | BIT]]]
bitfield key [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] <SET encoding offset value
  | INCRBY encoding offset increment>] ...
bitfield_ro key [GET encoding offset] ...
bitop <AND | OR | XOR | NOT> destkey key ...
bitpos key bit [start [end [BYTE | BIT]]]
getbit key offset
setbit key offset value

hdel key field ...
hexists key field
hexpire key seconds [NX | XX | GT | LT] FIELDS numfields field ...
hexpireat key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field ...
hexpiretime key FIELDS numfields field ...
hget key field
hgetall key
hgetdel key FIELDS numfields field ...
hgetex key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds
  | PERSIST] FIELDS numfields field ...
hincrby key field increment
hincrbyfloat key field increment
hkeys key
hlen key
hmget key field ...
hmset key <field value> ...
hpersist key FIELDS numfields field ...
hpexpire key milliseconds [NX | XX | GT | LT] FIELDS numfields field ...
hpexpireat key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field ...
hpexpiretime key FIELDS numfields field ...
hpttl key FIELDS numfields field ...
hrandfield key [count [WITHVALUES]]
hscan key cursor [MATCH pattern] [COUNT count] [NOVALUES]
hset key <field value> ...
hsetex key [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds
  | PXAT unix-time-milliseconds | KEEPTTL] FIELDS numfields <field value> ...
hsetnx key field value
hstrlen key field
httl key FIELDS numfields field ...
hvals key

blmove source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout
blmpop timeout numkeys key ... <LEFT | RIGHT> [COUNT count]
blpop key ... timeout
brpop key ... timeout
brpoplpush source destination timeout
lindex key index
linsert key <BEFORE | AFTER> pivot element
llen key
lmove source destination <LEFT | RIGHT> <LEFT | RIGHT>
lmpop numkeys key ... <LEFT | RIGHT> [COUNT count]
lpop key [count]
lpos key element [RANK rank] [COUNT num-matches] [MAXLEN len]
lpush key element ...
lpushx key element ...
lrange key start stop
lrem key count element
lset key index element
ltrim key start stop
rpop key [count]
rpoplpush source destination
rpush key element ...
rpushx key element ...

sadd key member ...
scard key
sdiff key ...
sdiffstore destination key ...
sinter key ...
sintercard numkeys key ... [LIMIT limit]
sinterstore destination key ...
sismember key member
smembers key
smismember key member ...
smove source destination member
spop key [count]
srandmember key [count]
srem key member ...
sscan key cursor [MATCH pattern] [COUNT count]
sunion key ...
sunionstore destination key ...

bzmpop timeout numkeys key ... <MIN | MAX> [COUNT count]
bzpopmax key ... timeout
bzpopmin key ... timeout
zadd key [NX | XX] [GT | LT] [CH] [INCR] <score member> ...
zcard key
zcount key min max
zdiff numkeys key ... [WITHSCORES]
zdiffstore destination numkeys key ...
zincrby key increment member
zinter numkeys key ... [WEIGHTS weight ...] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]
zintercard numkeys key ... [LIMIT limit]
zinterstore destination numkeys key ... [WEIGHTS weight ...] [AGGREGATE <SUM | MIN | MAX>]
zlexcount key min max
zmpop numkeys key ... <MIN | MAX> [COUNT count]
zmscore key member ...
zpopmax key [count]
zpopmin key [count]
zrandmember key [count [WITHSCORES]]
zrange key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]
zrangebylex key min max [LIMIT offset count]
zrangebyscore key min max [WITHSCORES] [LIMIT offset count]
zrangestore dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]
zrank key member [WITHSCORE]
zrem key member ...
zremrangebylex key min max
zremrangebyrank key start stop
zremrangebyscore key min max
zrevrange key start stop [WITHSCORES]
zrevrangebylex key max min [LIMIT offset count]
zrevrangebyscore key max min [WITHSCORES] [LIMIT offset count]
zrevrank key member [WITHSCORE]
zscan key cursor [MATCH pattern] [COUNT count] [NOSCORES]
zscore key member
zunion numkeys key ... [WEIGHTS weight ...] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]
zunionstore destination numkeys key ... [WEIGHTS weight ...] [AGGREGATE <SUM | MIN | MAX>]

pfadd key [element] ...
pfcount key ...
pfdebug subcommand key
pfmerge destkey [sourcekey] ...

geoadd key [NX | XX] [CH] <longitude latitude member> ...
geodist key member1 member2 [M | KM | FT | MI]
geohash key [member] ...
geopos key [member] ...
georadius key longitude latitude radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH]
  [COUNT count [ANY]] [ASC | DESC] [STORE key | STOREDIST key]
georadius_ro key longitude latitude radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH]
  [COUNT count [ANY]] [ASC | DESC]
georadiusbymember key member radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH]
  [COUNT count [ANY]] [ASC | DESC] [STORE key | STOREDIST key]
georadiusbymember_ro key member radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH]
  [COUNT count [ANY]] [ASC | DESC]
geosearch key <FROMMEMBER member | FROMLONLAT longitude latitude>
  <BYRADIUS radius <M | KM | FT | MI> | BYBOX width height <M | KM | FT | MI>> [ASC | DESC]
  [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
geosearchstore destination source <FROMMEMBER member | FROMLONLAT longitude latitude>
  <BYRADIUS radius <M | KM | FT | MI> | BYBOX width height <M | KM | FT | MI>> [ASC | DESC]
  [COUNT count [ANY]] [STOREDIST]

xack key group id ...
xackdel key group [KEEPREF | DELREF | ACKED] IDS numids id ...
xadd key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMPAUTO pid | IDMP <pid iid>]
  [<MAXLEN | MINID> [= | ~] threshold [LIMIT count]] <* | id> <field value> ...
xautoclaim key group consumer min-idle-time start [COUNT count] [JUSTID]
xcfgset key [IDMP-DURATION duration] [IDMP-MAXSIZE maxsize]
xclaim key group consumer min-idle-time id ... [IDLE ms] [TIME unix-time-milliseconds]
  [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]
xdel key id ...
xdelex key [KEEPREF | DELREF | ACKED] IDS numids id ...
xgroup|create key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]
xgroup|createconsumer key group consumer
xgroup|delconsumer key group consumer
xgroup|destroy key group
xgroup|setid key group <id | $> [ENTRIESREAD entries-read]
xidmprecord key pid iid id
xinfo|consumers key group
xinfo|groups key
xinfo|stream key [FULL [COUNT count]]
xlen key
xpending key group [[IDLE min-idle-time] start end count [consumer]]
xrange key start end [COUNT count]
xread [COUNT count] [BLOCK milliseconds] STREAMS key ... id ...
xreadgroup GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK]
  STREAMS key ... id ...
xrevrange key end start [COUNT count]
xsetid key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]
xtrim key <MAXLEN | MINID> [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]

psubscribe pattern ...
publish channel message
pubsub|channels [pattern]
pubsub|numsub [channel] ...
pubsub|shardchannels [pattern]
pubsub|shardnumsub [shardchannel] ...
punsubscribe [pattern] ...
spublish shardchannel message
ssubscribe shardchannel ...
subscribe channel ...
sunsubscribe [shardchannel] ...
unsubscribe [channel] ...

watch key ...

eval script numkeys [key] ... [arg] ...
eval_ro script numkeys [key] ... [arg] ...
evalsha sha1 numkeys [key] ... [arg] ...
evalsha_ro sha1 numkeys [key] ... [arg] ...
fcall function numkeys [key] ... [arg] ...
fcall_ro function numkeys [key] ... [arg] ...
function|delete library-name
function|flush [ASYNC | SYNC]
function|list [LIBRARYNAME library-name-pattern] [WITHCODE]
function|load [REPLACE] function-code
function|restore serialized-value [FLUSH | APPEND | REPLACE]
script|exists sha1 ...
script|show sha1
script|flush [ASYNC | SYNC]
script|load script

auth [username] password
client|caching <YES | NO>
client|capa capability ...
client|kill <ip:port | <ID client-id ... | TYPE <NORMAL | MASTER | SLAVE | REPLICA | PUBSUB>
  | USER username | ADDR ip:port | LADDR ip:port | SKIPME <YES | NO> | MAXAGE maxage | IP ip
  | NAME connection-name | IDLE seconds | FLAGS flags | LIB-NAME libname | LIB-VER libver | DB db
  | CAPA capability | SCOPE <NODE | SHARD>> ...>
client|list [TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID client-id ...] [USER username]
  [ADDR ip:port] [LADDR ip:port] [SKIPME <YES | NO>] [MAXAGE maxage] [IP ip]
  [NAME connection-name] [IDLE seconds] [FLAGS flags] [LIB-NAME libname] [LIB-VER libver] [DB db]
  [CAPA capability] [SCOPE <NODE | SHARD>]
client|maint_notifications <ON | OFF> [MOVING-ENDPOINT-TYPE type]
client|no-evict <ON | OFF>
client|no-touch <ON | OFF>
client|pause timeout [WRITE | ALL] [SCOPE <NODE | SHARD>]
client|reply <ON | OFF | SKIP>
client|setinfo <LIB-NAME libname | LIB-VER libver>
client|setname connection-name
client|tracking <ON | OFF> [REDIRECT client-id] [PREFIX prefix] ... [BCAST] [OPTIN] [OPTOUT]
  [NOLOOP]
client|unblock client-id [TIMEOUT | ERROR]
echo message
hello [protover [AUTH username password] [SETNAME clientname]]
ping [message]
select index

acl|cat [category]
acl|deluser username ...
acl|dryrun username command [arg] ...
acl|genpass [bits]
acl|getuser username
acl|log [count | RESET]
acl|setuser username [rule] ...
audit.note action [result]
backup|log index term
bgsave [SCHEDULE | CANCEL]
command|docs [command-name] ...
command|getkeys command [arg] ...
command|getkeysandflags command [arg] ...
command|info [command-name] ...
command|list [FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]
commandlog|get count <SLOW | LARGE-REQUEST | LARGE-REPLY>
commandlog|len <SLOW | LARGE-REQUEST | LARGE-REPLY>
commandlog|reset <SLOW | LARGE-REQUEST | LARGE-REPLY>
config|get parameter ...
config|set <parameter value> ...
debug|digest-value [key] ...
debug|error text
debug|jmap [arg] ...
debug|listpack key
debug|object key
debug|pause-cron flag
debug|populate count [prefix [size]]
debug|protocol type
debug|quicklist-packed-threshold size
debug|reload [NOSAVE] [NOFLUSH] [MERGE]
debug|replybuffer setting [value] ...
debug|set-active-expire <0 | 1>
debug|set-disable-deny-scripts <0 | 1>
debug|sleep seconds
debug|stringmatch-len length pattern
export|begin id target database [prefix] ...
export|check database [prefix] ...
export|end id
export|finish id
export|purge id cursor
failover [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]
flushall [ASYNC | SYNC]
flushdb [ASYNC | SYNC]
feed|create key PREFIX prefix [EVENTS classes] [MAXSIZE size] [VALUES size]
feed|delete key
import|apply id from to selected [database arguments argument ...] ...
import|begin id source [database] ...
import|end id offset
import|follow id stream offset
import|part id source database [prefix] ...
import|purge id cursor
info [section] ...
keyrules|declare kind name [kind name] ...
keyrules|forget name
latency|graph event
latency|histogram [command] ...
latency|history event
latency|reset [event] ...
lolwut [VERSION version]
memory|usage key [SAMPLES count]
psync replicationid offset
replconf [option value] ...
replicaof <host port | NO ONE>
sentinel|ckquorum master-name
sentinel|config GET pattern
sentinel|failover master-name
sentinel|get-master-addr-by-name master-name
sentinel|get-primary-addr-by-name master-name
sentinel|is-master-down-by-addr ip port epoch runid
sentinel|master master-name
sentinel|monitor master-name ip port quorum
sentinel|primary master-name
sentinel|remove master-name
sentinel|replicas master-name
sentinel|reset pattern
sentinel|sentinels master-name
sentinel|set master-name <option value> ...
sentinel|slaves master-name
shutdown [NOSAVE | SAVE] [NOW] [FORCE] [ABORT]
slaveof <host port | NO ONE>
slowlog|get [count]
swapdb index1 index2

addpeer id host:port [key | RESET] [REPLICA | SPARE]
cluster|addslots slot ...
cluster|addslotsrange <start-slot end-slot> ...
cluster|count-failure-reports node-id
cluster|countkeysinslot slot
cluster|delslots slot ...
cluster|delslotsrange <start-slot end-slot> ...
cluster|failover [FORCE | TAKEOVER]
cluster|forget node-id
cluster|getkeysinslot slot count
cluster|keyslot key
cluster|meet ip port [cluster-bus-port]
cluster|replicas node-id
cluster|replicate node-id
cluster|reset [HARD | SOFT]
cluster|set-config-epoch config-epoch
cluster|setslot slot <IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE>
cluster|slaves node-id
groups|add host:port [FORCE] [AUTH [username] password]
groups|balancer step [argument] ...
groups|claim [slots] [FORCE] [WITH host:port] [AUTH [username] password]
groups|fate move
groups|hello group nonce
groups|inspect user topic query
groups|join facts
groups|log command [argument] ...
groups|move slots group
groups|news facts
groups|piece move group number [db key expiry value] ...
groups|forward word [word] ...
groups|plan [DRAIN shard]
groups|prove proof
groups|encrypt publickey
groups|rebalance action [argument] ...
groups|remove group
groups|rotatesecret [AUTH [username] password]
groups|secret generation secret
groups|starttls <CLUSTER | ANONYMOUS | USER username>
groups|tell change [argument] ...
raft.addpeer id host:port [key | RESET] [REPLICA | SPARE]
raft.demote id [REPLICA | SPARE]
raft.promote id
raft.readmit id [host:port]
raft.recover own-id [FORCE]
raft.removepeer id
raft.replace old-id new-id host:port
raft.replication voters
raft.reset own-id
raft.rotatekey own-id
raft.transfer [id]
raft.unfence own-id
raft.usage <MEMORY [DB index] [PREFIX prefix] [SAMPLES count] | CPU milliseconds | SLOWLOG>
removepeer id
`;

/** Returns the command's argument syntax, which is empty if it takes no arguments. */
export function syntaxOf({ name }: { readonly name: string }): string {
  const line = `\n${name} `;
  const start = SYNTAXES.indexOf(line);
  if (start < 0) return '';
  const rest = SYNTAXES.slice(start + line.length);
  return rest.slice(0, rest.search(/\n(?! )/)).replace(/\n +/g, ' ');
}
