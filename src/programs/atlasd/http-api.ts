// The node's HTTP API: the gateway, with the routes and health checks that mail adds.

import type { Endpoint } from '../../config/endpoint.js';
import { type GatewayListener, type GatewayOptions, openGateway } from '../../gateway/gateway.js';
import { MAIL_CHECKS } from '../../mail/diagnostics/checks.js';
import { mailRoutes } from '../../mail/routes/mail-routes.js';

export function openHttpApi(
  at: Endpoint,
  options: Omit<GatewayOptions, 'routes' | 'checks'>,
): Promise<GatewayListener> {
  return openGateway(at, { ...options, routes: mailRoutes(), checks: [MAIL_CHECKS] });
}
