// Validates the discovery settings against the other settings.

import type { Rule } from '../../config/sources.js';
import { DISCOVERY_SECRET_LENGTH_MIN } from '../../platform/discovery-proof.js';
import type { AtlasSettings } from './atlas-settings.js';

const EXPECTED = `expected at least ${DISCOVERY_SECRET_LENGTH_MIN} random characters (openssl rand -hex 16)`;

export const DISCOVERY_RULE: Rule<AtlasSettings> = {
  about: ['discoveryMdns', 'discoverySecret', 'clusterSecret', 'requirepass', 'listen', 'tlsPort'],
  check({ values, origins, problems }) {
    const { discoveryMdns, discoverySecret: secrets, clusterSecret, requirepass } = values;
    const { label } = origins.discoverySecret;
    if (secrets.some(({ length }) => length < DISCOVERY_SECRET_LENGTH_MIN)) {
      problems.add(label, `is too short; ${EXPECTED}`);
    } else if (secrets.some((secret) => secret === requirepass || clusterSecret.includes(secret))) {
      problems.add(label, 'equals cluster_secret or requirepass; expected a separate secret');
    }
    if (!discoveryMdns) return;
    if (secrets.length === 0)
      problems.add(label, `is required for multicast discovery; ${EXPECTED}`);
    if (values.listen.port === 0 && values.tlsPort === 0) {
      problems.add(origins.listen.label, 'has no port to advertise; expected a fixed TCP port');
    }
  },
};
