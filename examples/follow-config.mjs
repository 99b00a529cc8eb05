// Loads the strings with the prefix config: and then follows their changes without a gap.
// node examples/follow-config.mjs [redis://host:port]

import { Redis } from 'ioredis';

const redis = new Redis(process.argv[2] ?? 'redis://127.0.0.1:6379', { protocol: 2 });
const feed = 'config-changes';
const removals = ['del', 'expired', 'evicted', 'rename_from', 'move_from'];
const toObject = (items) =>
  Object.fromEntries(items.flatMap((name, at) => (at % 2 === 0 ? [[name, items[at + 1]]] : [])));

async function loadAndFollow() {
  // Read the position first, so that changes during the scan are replayed afterwards.
  const info = toObject(await redis.xinfo('STREAM', feed));
  let lastId = info['last-generated-id'];
  let lastSeq = info['entries-added'];
  const config = new Map();
  const update = (key, value) => (value === null ? config.delete(key) : config.set(key, value));
  const fetchKey = async (key) => update(key, (await redis.mget(key))[0]);
  for await (const keys of redis.scanStream({ match: 'config:*' })) {
    await Promise.all(keys.map(fetchKey));
  }
  for (;;) {
    console.log(JSON.stringify(Object.fromEntries(config)));
    const [[, entries]] = await redis.xread('BLOCK', 0, 'STREAMS', feed, lastId);
    for (const [id, fields] of entries) {
      const { seq, event, key, value } = toObject(fields);
      // After a gap or a flush, start over.
      if (Number(seq) !== ++lastSeq || key === undefined) return;
      if (removals.includes(event)) update(key, null);
      else if (value === undefined) await fetchKey(key);
      else update(key, value);
      lastId = id;
    }
  }
}

await redis.call('FEED', 'CREATE', feed, 'PREFIX', 'config:', 'VALUES', '4kb');
for (;;) await loadAndFollow();
