// Templates of the commands that a source executes. `scenario.ts` fills in each `$name`.
// A server that lacks a command or an option rejects it, so all servers get the same templates.

const lines = (text: string): readonly string[] => text.trim().split(/\s*[\n;]\s*/);

const STRINGS = lines(`
  SET $string $value; SET $string $value PX $ms; SET $string $value KEEPTTL GET
  SET $any $value NX EX 1; SET $string $value XX PXAT $time; SETEX $string 2 $value
  PSETEX $string $ms $value; SETNX $string $value; GETSET $string $value; GETDEL $string
  GETEX $string PX $ms; GETEX $string PERSIST; GETEX $string PXAT $time; APPEND $string $value
  SETRANGE $string $count $value; INCR $string; DECR $string; INCRBY $string $index
  DECRBY $string $index; INCRBYFLOAT $string $score; MSET $string $value $string $value
  MSETNX $string $value $string $value; MSETEX 2 $string $value $string $value PX $ms
  MSETEX 1 $string $value NX KEEPTTL; MSETEX 1 $string $value XX PXAT $time
  SET $string $value IFEQ $value PX $ms; SET $string $value IFNE $value; DELIFEQ $string $value
  DELEX $string IFNE $value; DELEX $any; INCREX $string BYINT $index PX $ms
  INCREX $string BYFLOAT $score; SETBIT $string $count 1; BITOP XOR $string $string $string
  BITOP NOT $string $string; BITOP AND $string $string $string
  BITFIELD $string OVERFLOW SAT INCRBY i5 $count $index SET u8 8 $count
  PFADD $hll $value $member; PFMERGE $hll $hll; PFCOUNT $hll
`);

/** No hash is copied: Valkey 9.1 can produce an empty hash, which crashes its next snapshot. */
const KEYS = lines(`
  DEL $any $any; UNLINK $any; PEXPIRE $any $ms; PEXPIRE $any $ms $condition; EXPIRE $any $index
  PEXPIREAT $any $time; EXPIREAT $any 4102444800 $condition; PERSIST $any; RENAME $hash $hash
  RENAME $list $set; RENAMENX $string $string; COPY $stream $stream REPLACE; COPY $zset $zset
  SORT $list ALPHA DESC LIMIT 0 3 STORE $list; SORT $set BY nosort STORE $list
  SORT $zset BY nosort GET # STORE $list; RESTORE $string $ms $dump REPLACE
  RESTORE $string $time $dump ABSTTL REPLACE IDLETIME 5; PUBLISH $string $value
`);

const LISTS = lines(`
  RPUSH $list $value $value $value; LPUSH $list $value $value; LPUSHX $list $value
  RPUSHX $list $value; LPOP $list; RPOP $list $count; LSET $list $index $value
  LINSERT $list BEFORE $value $value; LREM $list $index $value; LTRIM $list $index -1
  LMOVE $list $list LEFT RIGHT; RPOPLPUSH $list $list; LMPOP 2 $list $list RIGHT COUNT 2
  BLPOP $list $list 0.001; BRPOP $list 0.001; BLMOVE $list $list RIGHT LEFT 0.001
  BRPOPLPUSH $list $list 0.001; BLMPOP 0.001 1 $list LEFT COUNT 2
`);

const SETS = lines(`
  SADD $set $member $member $member; SADD $set $count $index; SREM $set $member; SPOP $set
  SPOP $set $count; SMOVE $set $set $member; SUNIONSTORE $set $set $set
  SINTERSTORE $set $set $set; SDIFFSTORE $set $set $set
`);

const HASHES = lines(`
  HSET $hash $member $value $member $value; HMSET $hash $member $value; HDEL $hash $member
  HSETNX $hash $member $value; HINCRBY $hash $member $index; HINCRBYFLOAT $hash $member $score
  HPEXPIRE $hash $ms FIELDS 2 $member $member; HEXPIRE $hash $count FIELDS 1 $member
  HPEXPIRE $hash $ms $condition FIELDS 3 a b 7; HPEXPIREAT $hash $time FIELDS 2 $member $member
  HEXPIREAT $hash 4102444800 FIELDS 1 $member; HPERSIST $hash FIELDS 2 $member $member
  HSETEX $hash PX $ms FIELDS 2 $member $value $member $value
  HSETEX $hash KEEPTTL FIELDS 1 $member $value; HSETEX $hash FNX PX $ms FIELDS 1 $member $value
  HSETEX $hash FXX PXAT $time FIELDS 1 $member $value; HSETEX $hash NX FIELDS 1 $member $value
  HSETEX $hash XX PX $ms FIELDS 1 $member $value; HGETEX $hash PX $ms FIELDS 2 $member $member
  HGETEX $hash PERSIST FIELDS 1 $member; HGETEX $hash PXAT $time FIELDS 1 $member
  HGETDEL $hash FIELDS 2 $member $member
`);

const SORTED_SETS = lines(`
  ZADD $zset $score $member $score $member; ZADD $zset GT CH $score $member; ZREM $zset $member
  ZADD $zset INCR $score $member; ZINCRBY $zset $score $member; ZPOPMIN $zset; ZPOPMAX $zset $count
  BZPOPMIN $zset 0.001; BZPOPMAX $zset $zset 0.001; ZMPOP 2 $zset $zset MIN COUNT 2
  BZMPOP 0.001 1 $zset MAX; ZREMRANGEBYRANK $zset 0 0; ZREMRANGEBYSCORE $zset $score $score
  ZREMRANGEBYLEX $zset - +; ZUNIONSTORE $zset 2 $zset $set WEIGHTS 2 $score
  ZINTERSTORE $zset 2 $zset $zset AGGREGATE MAX; ZDIFFSTORE $zset 2 $zset $zset
  ZRANGESTORE $zset $zset 0 $index REV; GEOADD $geo $index $score $member $score $count $member
  GEOSEARCHSTORE $geo $geo FROMLONLAT 0 0 BYRADIUS 400 km; GEORADIUS $geo 0 0 400 km STORE $geo
  GEORADIUSBYMEMBER $geo $member 400 km COUNT 2 STORE $geo
`);

const STREAMS = lines(`
  XADD $stream 1-* $member $value; XADD $stream 1-* $member $value; XADD $stream * $member $value
  XADD $stream MAXLEN ~ $count 1-* $member $value; XADD $stream NOMKSTREAM MINID $id * a $value
  XADD $stream $policy MAXLEN 2 1-* a $value; XADD $stream IDMP producer $member * a $value
  XADD $stream IDMPAUTO producer * a $value; XCFGSET $stream IDMP-DURATION 1 IDMP-MAXSIZE 2
  XTRIM $stream MAXLEN ~ $count LIMIT 3; XTRIM $stream MINID $id; XTRIM $stream MAXLEN 1 $policy
  XTRIM $stream MAXLEN ~ $count $policy; XDEL $stream $id $id; XSETID $stream 1-20
  XGROUP CREATE $stream g 0 MKSTREAM; XGROUP CREATE $stream g 0 MKSTREAM; XGROUP DESTROY $stream g
  XGROUP SETID $stream g $id; XGROUP CREATECONSUMER $stream g $member
  XGROUP DELCONSUMER $stream g $member; XREADGROUP GROUP g $member COUNT 2 STREAMS $stream >
  XREADGROUP GROUP g $member STREAMS $stream >; XREADGROUP GROUP g $member NOACK STREAMS $stream >
  XREADGROUP GROUP g $member STREAMS $stream 0; XREADGROUP GROUP g a CLAIM 0 STREAMS $stream >
  XACK $stream g $id $id; XCLAIM $stream g $member 0 $id $id; XAUTOCLAIM $stream g $member 0 0
  XDELEX $stream $policy IDS 2 $id $id; XACKDEL $stream g $policy IDS 2 $id $id
`);

export const FAMILIES = [STRINGS, KEYS, LISTS, SETS, HASHES, SORTED_SETS, STREAMS];

/**
 * They change nothing, but make the source delete what has expired. HRANDFIELD is missing because
 * it can crash Valkey 9.1 on a hash with expired fields.
 */
export const READS = lines(`
  EXISTS $any $any $any; HGET $hash $member; HMGET $hash a b 7; HGETALL $hash; HEXISTS $hash a
  SCAN 0 COUNT 100; RANDOMKEY; PFCOUNT $hll; XLEN $stream
`);

/** Values of each type that are likely to expire during the import. */
export const EXPIRING = lines(`
  HSETEX $hash PX $ms FIELDS 3 a 1 b 2 7 3; SET $string $value PX $ms; PEXPIRE $any $ms
`);

export const BETWEEN_DATABASES = lines(`
  MOVE $any $db; COPY $zset $zset DB $db REPLACE; SWAPDB $db $db
`);
export const FLUSHES = lines('FLUSHDB; FLUSHALL ASYNC');
export const SLOT_FLUSHES = lines('CLUSTER FLUSHSLOT $slot; SFLUSH $slot $slot');
export const UNSUPPORTED = lines(`
  XNACK $stream g FAIL IDS 2 $id $id; ARSET $array 0 $value; BITOP DIFF $string $string $string
`);
