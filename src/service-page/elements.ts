/** Builds the page's elements. Strings always become text nodes, never markup. */

export function byId(id: string): HTMLElement {
  const element = document.getElementById(id);
  if (element === null) throw new Error(`the page has no element "${id}"`);
  return element;
}

export function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  ...children: (Node | string)[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag);
  element.append(...children);
  return element;
}

export const paragraph = (className: string, text: string): HTMLElement =>
  Object.assign(make("p", text), { className });

export const facts = (rows: readonly (readonly [string, string])[]): HTMLElement =>
  make("dl", ...rows.flatMap(([name, value]) => [make("dt", name), make("dd", value)]));

/** Shows a text with a button that copies it, or selects it where the clipboard is not available. */
export function showCopyable(place: Element, text: string): void {
  const span = make("span", text);
  const button = make("button", "Copy");
  button.type = "button";
  button.setAttribute("aria-label", `Copy: ${text}`);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      button.textContent = "Copied";
    } catch {
      getSelection()?.selectAllChildren(span);
    }
    setTimeout(() => (button.textContent = "Copy"), 2000);
  };
  button.addEventListener("click", () => void copy());
  place.replaceChildren(span, button);
}
