// The command line of each program: see cluster.test.ts.

const [ownName, code, keyList, ...ports] = process.argv.slice(2);

export const name = ownName;
export const library = code;
/** One key in each shard. */
export const keys = keyList.split(',');
export const seeds = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
export const channel = '{news}feed';
