/** Requests to the server, and the hook that keeps a view up to date. */
import { useEffect, useState } from "preact/hooks";
import type { Views } from "../monitoring/dashboard/views.ts";

const POLL_INTERVAL = 2000;
const REQUEST_TIMEOUT = 8000;
/** Lets the server count open pages. `randomUUID` would need HTTPS. */
const PAGE_ID = crypto.getRandomValues(new Uint32Array(2)).join("-");
const refreshers = new Set<() => void>();

export interface Failure {
  /** The HTTP status, or 0 if there was no answer. */
  readonly status: number;
  readonly text: string;
}

export interface Live<T> {
  /** The last good answer. It stays while requests fail. */
  readonly data: T | null;
  readonly receivedAt: number | null;
  readonly failure: Failure | null;
}

type Parameters = Readonly<Record<string, string | number | boolean>>;
export type Result<T> = { readonly data: T } | { readonly failure: Failure };

export async function request<T>(path: string, init: RequestInit = {}): Promise<Result<T>> {
  try {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT);
    const response = await fetch(`api/${path}`, { ...init, signal });
    const { status } = response;
    if (response.ok) return { data: (status === 204 ? null : await response.json()) as T };
    // A proxy's error page is HTML, and too long to show.
    const isOurs = response.headers.get("Content-Type")?.startsWith("text/plain") === true;
    return {
      failure: { status, text: isOurs ? (await response.text()).trim() : `HTTP ${status}` },
    };
  } catch {
    return { failure: { status: 0, text: "the server does not answer" } };
  }
}

/** Polls a view while the tab is visible. */
export function useView<Name extends keyof Views>(
  name: Name,
  parameters: Parameters = {},
): Live<Views[Name]> {
  return usePolled(name, parameters);
}

export function usePolled<T>(name: string, parameters: Parameters): Live<T> {
  const pairs = Object.entries(parameters).map(([key, value]) => [key, String(value)]);
  const path = `${name}?${new URLSearchParams([...pairs, ["page", PAGE_ID]]).toString()}`;
  const [live, setLive] = useState<Live<T>>({
    data: null,
    receivedAt: null,
    failure: null,
  });
  useEffect(() => {
    let timer = 0;
    let latest = 0;
    const load = async (): Promise<void> => {
      clearTimeout(timer);
      const own = ++latest;
      if (document.hidden) return;
      const result = await request<T>(path);
      if (own !== latest) return;
      setLive((before) =>
        "failure" in result
          ? { ...before, ...result }
          : { ...result, receivedAt: Date.now(), failure: null },
      );
      timer = setTimeout(refresh, POLL_INTERVAL);
    };
    const refresh = (): void => void load();
    refresh();
    refreshers.add(refresh);
    return () => {
      latest++;
      clearTimeout(timer);
      refreshers.delete(refresh);
    };
  }, [path]);
  return live;
}

export function refreshViews(): void {
  for (const refresh of refreshers) refresh();
}

export type Action = "disable" | "enable" | "reconnect";

/** Resolves with null on success. */
export async function act(
  remoteId: number,
  action: Action,
  token: string,
): Promise<Failure | null> {
  const headers = { "X-Frond-Token": encodeURIComponent(token) };
  const result = await request(`remotes/${remoteId}/${action}`, { method: "POST", headers });
  refreshViews();
  return "failure" in result ? result.failure : null;
}

/** Frees this page's place at once, instead of after the server's timeout. */
export function closePage(): void {
  navigator.sendBeacon(`api/close?page=${PAGE_ID}`);
}
