#!/usr/bin/env bash
# Checks that the nodes behind one address work as one application. Exits with 1 if they do not.
# ./test_multi_node.sh [URL]
set -u
api="${1:-http://localhost:4000}/api"
failed=0

check() { # WHAT EXPECTED FOUND
  if [ "$2" = "$3" ]; then echo "ok      $1"; else echo "FAILED  $1: expected $2, found $3"; failed=1; fi
}
post() { curl -s -X POST "$api/$1" -H 'Content-Type: application/json' -H "Authorization: Bearer ${token:-}" -d "$2"; }
get() { curl -s "$api/$1" -H "Authorization: Bearer ${token:-}"; }
values() { grep -o "\"$1\":\"[^\"]*" | cut -d'"' -f4; }

check "the application answers" ok "$(get health | values status)"
check "the store answers" ready "$(get health/ready | values status)"
[ $failed = 0 ] || exit 1

# The test needs 80 of the 100 requests that a client has in a minute.
limit=$(curl -s -o /dev/null -D - "$api/report" | tr -d '\r')
left=$(awk -F': ' '$1 == "x-ratelimit-remaining" {print $2}' <<<"$limit")
if [ "$left" -lt 80 ]; then echo "waiting a minute for the rate limit"; sleep 61; fi

nodes=$(for _ in {1..30}; do get health | values node; done | sort -u | wc -l)
check "30 requests reach all nodes" 3 "$nodes"

email="test-$(date +%s%N)@example.com"
user="{\"email\":\"$email\",\"full_name\":\"Test\",\"password\":\"password123\",\"password_confirmation\":\"password123\"}"
check "a user is registered" "$email" "$(post users "$user" | values email)"
token=$(post auth/login "{\"email\":\"$email\",\"password\":\"password123\"}" | values access_token)
known=$(for _ in {1..10}; do get auth/me | values email; done | grep -c -x "$email")
check "a login is valid on every node" 10 "$known"

reports=$(for _ in {1..6}; do get report | values at; done | sort -u | wc -l)
check "all nodes have the same cached report" 1 "$reports"

orders=$(for _ in {1..30}; do post payments '{"amount":100}' | values id; done | sort -u)
for _ in {1..30}; do
  settled=$(get payments)
  [ "$(values id <<<"$settled" | wc -l)" -ge 30 ] && break
  sleep 1
done
check "30 payments are settled, each once" "$orders" "$(values id <<<"$settled" | sort)"
workers=$(values settled_by <<<"$settled" | sort -u | wc -l)
check "several nodes settle payments" yes "$([ "$workers" -ge 2 ] && echo yes || echo "only $workers")"

exit $failed
