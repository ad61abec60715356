/** The style sheet of the service's web page: one column, light and dark, sized for touch. */
export const STYLE = `
:root {
  --ink: #17211b; --soft: #55645b; --paper: #f7f8f5; --card: #ffffff; --line: #d9dfd8;
  --accent: #1f6b45; --on-accent: #ffffff; --code: #eef2ec; --bad: #a3271f;
}
@media (prefers-color-scheme: dark) {
  :root {
    --ink: #e7ede8; --soft: #9dada2; --paper: #101512; --card: #181f1b; --line: #2c3730;
    --accent: #7fd0a1; --on-accent: #0d1a12; --code: #1f2823; --bad: #ff9a8f;
  }
}
* { box-sizing: border-box; }
[hidden] { display: none !important; }
body {
  margin: 0 auto; padding: clamp(1.5rem, 6vw, 4.5rem) clamp(1rem, 5vw, 2rem) 6rem; max-width: 50rem;
  font: 1rem/1.6 system-ui, sans-serif; color: var(--ink); background: var(--paper);
}
h1 { margin: 0; font-size: clamp(2.2rem, 8vw, 3.4rem); line-height: 1.1; letter-spacing: -0.03em; overflow-wrap: anywhere; }
h2 { margin: 0 0 1.25rem; font-size: 1.35rem; letter-spacing: -0.01em; }
h3 { margin: 0; font-size: 1.1rem; }
p { margin: 0 0 0.5rem; }
a { color: var(--accent); }
.lead { margin-top: 1rem; max-width: 34rem; color: var(--soft); font-size: 1.15rem; }
section { margin-top: 3.5rem; }
.steps { margin: 0; padding: 0; list-style: none; counter-reset: step; display: grid; gap: 1.25rem; }
.steps li { counter-increment: step; display: grid; grid-template-columns: 2.25rem minmax(0, 1fr); }
.steps li::before { content: counter(step); grid-row: span 2; color: var(--accent); font-weight: 700; }
.steps p { margin-bottom: 0.4rem; }
code {
  display: flex; align-items: center; gap: 0.5rem; min-height: 2.75rem; padding: 0 0 0 0.9rem;
  border-radius: 0.5rem; background: var(--code); font: 0.9rem/1.5 ui-monospace, monospace;
}
code span { flex: 1; min-width: 0; padding: 0.6rem 0; overflow-wrap: anywhere; }
#leaf-conf { align-items: flex-start; }
#leaf-conf span { white-space: pre-wrap; }
#connect code { margin-bottom: 1.25rem; }
#install-hint { white-space: pre-line; overflow-wrap: anywhere; }
.reason { margin-top: 0.75rem; color: var(--bad); overflow-wrap: anywhere; }
.plans { margin: 0 0 1.5rem; padding: 0; list-style: none; display: grid; gap: 1rem; grid-template-columns: repeat(auto-fit, minmax(15rem, 1fr)); }
.plans li { padding: 1.25rem; border: 1px solid var(--line); border-radius: 0.75rem; background: var(--card); }
.price { margin: 0.1rem 0 1rem; color: var(--soft); }
dl { margin: 0; display: grid; grid-template-columns: 1fr auto; gap: 0.35rem 1rem; }
dt { color: var(--soft); }
dd { margin: 0; text-align: right; font-variant-numeric: tabular-nums; overflow-wrap: anywhere; }
.note { margin: 1rem 0 0; font-size: 0.9rem; color: var(--soft); }
label { display: block; margin: 1rem 0 0.4rem; font-weight: 600; }
input, textarea {
  width: 100%; min-height: 2.75rem; padding: 0.6rem 0.9rem; border: 1px solid var(--soft); border-radius: 0.5rem;
  color: inherit; background: var(--card); font: 0.9rem/1.5 ui-monospace, monospace;
}
.row { display: flex; flex-wrap: wrap; gap: 0.75rem; }
.row input { flex: 1 1 16rem; }
button {
  min-height: 2.75rem; padding: 0 1.25rem; border: 0; border-radius: 0.5rem; cursor: pointer;
  color: var(--on-accent); background: var(--accent); font: 600 1rem system-ui, sans-serif;
}
kbd { font: 0.9em ui-monospace, monospace; }
.row + .note { margin-top: 0.5rem; }
#prove { margin-top: 1.5rem; }
textarea + button { margin-top: 0.75rem; }
code button { padding: 0 0.9rem; color: var(--accent); background: none; font-size: 0.9rem; }
:focus-visible { outline: 3px solid var(--accent); outline-offset: 2px; }
#account { margin-top: 1.5rem; padding: 1.25rem; border: 1px solid var(--line); border-radius: 0.75rem; background: var(--card); }
#account dl { margin-top: 1rem; }
progress { width: 100%; height: 0.6rem; margin-top: 1rem; accent-color: var(--accent); }
#message { min-height: 1.6rem; margin-top: 1.5rem; font-weight: 600; }
#message.bad { color: var(--bad); }
`;
