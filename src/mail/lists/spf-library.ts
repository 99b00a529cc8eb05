// The SPF evaluator of mailauth, in a chunk of its own that only the DNS check loads. The build
// bundles it, so mailauth is a dev dependency, and users do not install the rest of that package.

export { spf } from 'mailauth/lib/spf/index.js';
