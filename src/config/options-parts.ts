// Types of nested options, generated from the option tables by `npm run docs`; do not edit.

export interface MappingInput {
  readonly destination?: string | undefined;
  readonly weight?: number | string | undefined;
  readonly cluster?: string | undefined;
}

export interface ResolverInput {
  readonly type?: string | undefined;
  readonly dir?: string | undefined;
  readonly allowDelete?: boolean | undefined;
  readonly hardDelete?: boolean | undefined;
  readonly interval?: number | string | undefined;
  readonly limit?: number | undefined;
  readonly ttl?: number | string | undefined;
  readonly timeout?: number | string | undefined;
}

export interface PermissionsInput {
  readonly publish?: string | readonly string[] | SubjectRulesInput | undefined;
  readonly subscribe?: string | readonly string[] | SubjectRulesInput | undefined;
  readonly allowResponses?: boolean | ResponsesInput | undefined;
}

export interface ExportInput {
  readonly stream?: string | undefined;
  readonly service?: string | undefined;
  readonly accounts?: readonly string[] | undefined;
  readonly accountTokenPosition?: number | undefined;
  readonly responseType?: string | undefined;
  readonly responseThreshold?: number | string | undefined;
  readonly latency?: string | LatencyInput | undefined;
  readonly allowTrace?: boolean | undefined;
}

export interface ImportInput {
  readonly stream?: ImportSourceInput | undefined;
  readonly service?: ImportSourceInput | undefined;
  readonly prefix?: string | undefined;
  readonly to?: string | undefined;
  readonly share?: boolean | undefined;
  readonly allowTrace?: boolean | undefined;
}

export interface MsgTraceInput {
  readonly dest?: string | undefined;
  readonly sampling?: number | string | undefined;
}

export interface CertificateInput {
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
}

export interface TrustedProxyInput {
  readonly key?: string | undefined;
}

export interface CompressionInput {
  readonly mode?: string | undefined;
  readonly rttThresholds?: readonly (number | string)[] | undefined;
}

export interface RoutePermissionsInput {
  readonly import?: string | readonly string[] | SubjectRulesInput | undefined;
  readonly export?: string | readonly string[] | SubjectRulesInput | undefined;
}

export interface MigrateInput {
  readonly leaderMigrateDelay?: number | string | undefined;
}

export interface SubjectRulesInput {
  readonly allow?: string | readonly string[] | undefined;
  readonly deny?: string | readonly string[] | undefined;
}

export interface ResponsesInput {
  readonly max?: number | undefined;
  readonly expires?: number | string | undefined;
}

export interface LatencyInput {
  readonly subject?: string | undefined;
  readonly sampling?: number | string | undefined;
}

export interface ImportSourceInput {
  readonly account?: string | undefined;
  readonly subject?: string | undefined;
}
