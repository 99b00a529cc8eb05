// Recognizes the environment variables that Kubernetes injects for services.

/**
 * Kubernetes describes each service to all containers of its namespace: `helios-metrics` becomes
 * HELIOS_METRICS_PORT=tcp://10.0.0.7:80, HELIOS_METRICS_SERVICE_HOST and others.
 */
export function isKubernetesServiceVariable(name: string, text: string): boolean {
  if (/_PORT$/.test(name) && /^(?:tcp|udp|sctp):\/\/\S+:[0-9]+$/.test(text)) return true;
  return /_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT_[0-9]+_(?:TCP|UDP|SCTP)(?:_\w+)?$/.test(name);
}
