--- Releases units. Each key is a sliding window, and the argument at the same index is its unit.
--- role: adds
for i, window in ipairs(KEYS) do
  local unit = ARGV[i]
  redis.call('ZREM', window, unit)
end
return 1
