--- Takes units out of sliding windows. ARGV a member for each key.
for i, key in ipairs(KEYS) do redis.call('ZREM', key, ARGV[i]) end return 1
