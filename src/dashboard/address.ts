/**
 * The page's address, such as `#/messages/stream/S?filter=a`. It holds what the user has chosen, so
 * that Back, a reload and a copied link show the same view, and a plain link to a view resets it.
 */
import { useLayoutEffect, useState } from "preact/hooks";

/** A setting that is "" is left out of the address. */
type Settings = Readonly<Record<string, string>>;

const listeners = new Set<(hash: string) => void>();

function announce(hash: string): void {
  for (const listener of listeners) listener(hash);
}

addEventListener("hashchange", () => announce(location.hash));

function split(hash: string): [string, URLSearchParams] {
  const [, path = "", query = ""] = /^([^?]*)(.*)/s.exec(hash) ?? [];
  return [path || "#/", new URLSearchParams(query)];
}

export interface Address {
  /** The decoded parts between the slashes. */
  readonly path: readonly string[];
  /** Returns "" for a setting that the address lacks. */
  readonly setting: (name: string) => string;
}

export function useAddress(): Address {
  const [, listener] = useState(location.hash);
  useLayoutEffect(() => {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }, []);
  const [path, query] = split(location.hash);
  return {
    // Unlike `decodeURIComponent`, this accepts a mistyped address.
    path: path
      .split("/")
      .slice(1)
      .map((part) => new URLSearchParams(`key=${part}`).get("key") ?? ""),
    setting: (name) => query.get(name) ?? "",
  };
}

function withSettings(hash: string, settings: Settings): string {
  const [path, query] = split(hash);
  for (const [name, value] of Object.entries(settings)) {
    if (value === "") query.delete(name);
    else query.set(name, value);
  }
  return query.size === 0 ? path : `${path}?${query.toString()}`;
}

/** Goes to another view. Back returns to the present one. */
export function visit(href: string, settings: Settings = {}): void {
  location.hash = withSettings(href, settings);
}

/** Changes settings of the present view, without a new entry in the browser's history. */
export function adjust(settings: Settings): void {
  history.replaceState(null, "", withSettings(location.hash, settings));
  announce(location.hash);
}

/** The text of a form's field. It follows `value`, which changes with the address. */
export function useDraft(value: string): [string, (event: Event) => void] {
  const [draft, setDraft] = useState(value);
  useLayoutEffect(() => setDraft(value), [value]);
  return [draft, (event) => setDraft((event.currentTarget as HTMLInputElement).value)];
}
