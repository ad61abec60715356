/**
 * Replaces a browser's language that is no valid tag, such as `C` in WebKitGTK. uPlot passes it to
 * `Intl` while it loads, and that error would leave the page blank.
 */
try {
  Intl.getCanonicalLocales(navigator.language);
} catch {
  Object.defineProperty(navigator, "language", { value: "en" });
}
