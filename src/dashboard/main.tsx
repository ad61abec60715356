/** The entry point of the dashboard's page. */
import { render } from "preact";
import { closePage, refreshViews } from "./api.ts";
import { App } from "./app.tsx";

document.addEventListener("visibilitychange", refreshViews);
addEventListener("pagehide", closePage);
render(<App />, document.body);
