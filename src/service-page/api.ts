/** Requests to the service's API, and the parts of its answers that the page shows. */

export interface Plan {
  readonly name: string;
  readonly price: string;
  readonly default: boolean;
  readonly email: string;
  readonly limits: Readonly<
    Record<
      "conn" | "leaf" | "subs" | "data" | "payload" | "disk_storage" | "mem_storage" | "streams",
      number
    >
  >;
}

export interface Plans {
  readonly plans: readonly Plan[];
  /** The servers' own limit on a message, or null if the service does not know it yet. */
  readonly max_payload: number | null;
}

export interface Account {
  readonly account: string;
  readonly name: string;
  readonly plan: string;
  readonly state: string;
  readonly reason?: string;
  readonly pending?: { readonly plan: string; readonly email: string };
}

export interface Usage extends Readonly<
  Record<"connections" | "leafnodes" | "messages" | "bytes" | "limit", number>
> {
  readonly month: string;
}

export type Service = Readonly<Record<"client_url" | "leaf_url" | "install_hint", string>>;

/** Sends a GET, or a POST if there is a body. A refusal throws the service's message, with its code as the cause. */
export async function request<T>(
  path: string,
  { body, proof }: { body?: object; proof?: string } = {},
): Promise<T> {
  const answer = await fetch(`api/v1/${path}`, {
    method: body ? "POST" : "GET",
    headers: {
      ...(body && { "content-type": "application/json" }),
      ...(proof && { authorization: `Nkey ${proof}` }),
    },
    ...(body && { body: JSON.stringify(body) }),
  }).catch(() => {
    throw new Error("the service does not answer. Try again later");
  });
  // A proxy's error page is not JSON.
  const json = (await answer.json().catch(() => null)) as {
    error?: { message?: string; code?: string };
  } | null;
  if (answer.ok && json !== null) return json as T;
  throw new Error(json?.error?.message ?? `the service does not answer (HTTP ${answer.status})`, {
    cause: json?.error?.code,
  });
}

export const OPERATOR_URL = new URL("jwt/v1/operator", location.href).href;

export async function operatorName(): Promise<string> {
  const [, claims = ""] = (await (await fetch(OPERATOR_URL)).text()).split(".");
  const text = new TextDecoder().decode(Uint8Array.fromBase64(claims, { alphabet: "base64url" }));
  return (JSON.parse(text) as { name: string }).name;
}
