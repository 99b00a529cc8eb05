// Reads the relevant fields of the manifests in examples/kubernetes.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { REPOSITORY } from '../../harness/repository.js';

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
  readonly periodSeconds: number;
  readonly timeoutSeconds?: number;
  readonly failureThreshold: number;
}

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly secretKeyRef?: { readonly name: string; readonly key: string };
  };
}

export interface Container {
  readonly command?: readonly string[];
  readonly args: readonly string[];
  readonly env: readonly Variable[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
  readonly lifecycle: { readonly preStop: { readonly exec: { readonly command: string[] } } };
}

export interface Workload {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly replicas: number;
    readonly serviceName?: string;
    readonly template: {
      readonly spec: {
        readonly terminationGracePeriodSeconds: number;
        readonly containers: readonly [Container];
      };
    };
  };
}

export interface Service {
  readonly kind: 'Service';
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly publishNotReadyAddresses?: boolean;
    readonly selector: { readonly app: string };
    readonly ports: readonly { readonly name: string; readonly port: number }[];
  };
}

interface ConfigMap {
  readonly kind: 'ConfigMap';
  readonly data: Readonly<Record<string, string>>;
}

export type Manifest = Workload | Service | ConfigMap;

export function manifestsOf(name: string): readonly Manifest[] {
  const text = readFileSync(join(REPOSITORY, 'examples/kubernetes', name), 'utf8');
  return parseAllDocuments(text).map((document) => document.toJS() as Manifest);
}

export function isWorkload(manifest: Manifest): manifest is Workload {
  return manifest.kind === 'StatefulSet' || manifest.kind === 'Deployment';
}

export function isService(manifest: Manifest): manifest is Service {
  return manifest.kind === 'Service';
}
