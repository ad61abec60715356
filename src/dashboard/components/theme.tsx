/** The switch between light and dark. Until it is used, the page follows the system. */
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

const KEY = "frond-theme";

/** Storage throws where the browser blocks it. The choice then lasts until the next page load. */
function withStorage<T>(use: (storage: Storage) => T): T | null {
  try {
    return use(localStorage);
  } catch {
    return null;
  }
}

export function ThemeButton(): VNode {
  const [theme, setTheme] = useState(() => withStorage((storage) => storage.getItem(KEY)));
  useLayoutEffect(() => void (document.documentElement.style.colorScheme = theme ?? ""), [theme]);
  const toggle = (): void => {
    const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
    const next = (theme ?? system) === "dark" ? "light" : "dark";
    setTheme(next === system ? null : next);
    withStorage((storage) =>
      next === system ? storage.removeItem(KEY) : storage.setItem(KEY, next),
    );
  };
  return (
    <button class="theme" aria-label="Switch between light and dark" onClick={toggle}>
      <svg viewBox="0 0 16 16" aria-hidden="true">
        <circle cx="8" cy="8" r="6.500" fill="none" stroke="currentColor" stroke-width="1.500" />
        <path d="M8 1.500a6.500 6.500 0 0 1 0 13z" fill="currentColor" />
      </svg>
    </button>
  );
}
