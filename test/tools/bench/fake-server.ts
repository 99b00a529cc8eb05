// The server's hot path over a fake group in a process of its own, for redis-benchmark. Prints its
// port. Compile with tsc --outDir, run with node; ends with SIGTERM or SIGINT.

import { setConfig } from '../../harness/settings.js';
import { startServer } from '../../integration/store/server/test-server.js';

const { port, settings } = await startServer();
setConfig(settings, ['maxclients', '20000']);
console.log(port);
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(0));
