// The items of the delivery settings, as programs pass them to SharedMail.

type Value = string | number;

/** Each item is an object, or a string in the form that the command line takes. */
type Rows<Row> = string | readonly (Value | Row)[];

interface RouteRow {
  readonly host: Value;
  readonly source_address?: string;
  readonly helo?: string;
  readonly fallback?: string;
}

/** The item types, keyed by setting name. */
export interface DeliveryRows {
  readonly routes: Rows<RouteRow & { readonly domain: Value }>;
  readonly sender_routes: Rows<RouteRow & { readonly sender: string }>;
  readonly limits: Rows<{
    readonly domain?: string;
    readonly mx?: string;
    readonly concurrency?: Value;
    /** Messages per minute. */
    readonly rate?: Value;
    readonly messages_per_connection?: Value;
  }>;
  readonly oauth: Rows<{
    readonly host?: string;
    readonly sender?: string;
    readonly user: string;
    readonly token_url: string;
    readonly client_id: string;
    readonly client_secret?: string;
    readonly refresh_token?: string;
    readonly scope?: string;
  }>;
}
