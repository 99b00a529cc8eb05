// Preloaded into a daemon, this module stands in for the site's router: connections to the ports in
// TEST_REDIRECTS, a JSON object, go to the delaying proxies instead.

import { Socket } from 'node:net';

const redirects = JSON.parse(process.env.TEST_REDIRECTS);
const { connect } = Socket.prototype;

Socket.prototype.connect = function redirectedConnect(...args) {
  // net.connect passes its arguments as one array.
  const [options] = args.flat();
  const port = redirects[options.port];
  if (port !== undefined) options.port = port;
  return connect.apply(this, args);
};
