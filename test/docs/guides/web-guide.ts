// Multi-Node Setup Guide: three web servers behind nginx that share cache, sessions and jobs.

import type { GuideCheck } from './line.js';

const EXAMPLE_PAGE = 'examples/web-nodes/README.md';
const HEALTH_URL = 'http://localhost:4000/api/health';

export const WEB_CHECKS: readonly GuideCheck[] = [
  {
    fact: 'docker compose -f docker-compose.multi-node.yml up -d, ps, stop web1 and start web1',
    notChecked: 'needs a container engine; test/tools/containers/web-example.sh runs the commands',
  },
  {
    command: 'examples/web-nodes/start.sh',
    log: 'web.log',
    prints: /served by three nodes/,
    change: EXAMPLE_PAGE,
  },
  {
    command: `curl ${HEALTH_URL}`,
    prints: /"status":"ok","timestamp":".*","version":".*","uptime":\d/,
  },
  {
    command: `for i in {1..10}; do
  echo "Request $i:"
  curl -s ${HEALTH_URL} | jq .uptime
  sleep 0.5
done`,
    prints: /Request 10:\n\d/,
  },
  {
    command: `curl -X POST http://localhost:4000/api/users \\
  -H "Content-Type: application/json" \\
  -d '{"email":"test@example.com","full_name":"Test","password":"password123","password_confirmation":"password123"}'`,
    prints: /test@example.com/,
  },
  {
    command: `TOKEN=$(curl -s -X POST http://localhost:4000/api/auth/login \\
  -H "Content-Type: application/json" \\
  -d '{"email":"test@example.com","password":"password123"}' \\
  | jq -r '.data.access_token')`,
  },
  {
    command: `for i in {1..10}; do
  curl -s -H "Authorization: Bearer $TOKEN" \\
    http://localhost:4000/api/auth/me \\
    | jq .data.email
done`,
    prints: /^(?:"test@example.com"\n){10}$/,
  },
  {
    command: './scripts/test_multi_node.sh',
    prints: /^ok .*several nodes settle payments/m,
    change: EXAMPLE_PAGE,
  },
  {
    fact: 'stateless JWT authentication',
    tests: ['e2e/web-nodes.test.ts'],
  },
  {
    fact: 'three servers have three times the throughput of one',
    notChecked: 'needs a machine for each server',
  },
  { fact: 'pool_size', declined: 'a web node pipelines its requests over one connection' },
  {
    fact: '100 requests, ten at a time, all succeed',
    tests: ['e2e/web-nodes.test.ts'],
  },
  {
    fact: 'a server is stopped: the others serve its clients',
    tests: ['e2e/web-nodes.test.ts'],
  },
  {
    fact: 'background jobs run once, on any server',
    tests: ['e2e/web-nodes.test.ts'],
  },
  {
    fact: 'cached values are the same at every server',
    tests: ['e2e/web-nodes.test.ts'],
  },
  {
    fact: 'three servers tolerate one failure',
    tests: ['e2e/quick-start.test.ts'],
    change: 'docs/deploy/sizing.md',
  },
  { fact: 'four servers need a quorum of three', tests: ['e2e/web-nodes.test.ts'] },
];
