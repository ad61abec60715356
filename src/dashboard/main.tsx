/** The entry point of the dashboard's page. */
import { render } from "preact";
import { closePage, refreshViews } from "./api.ts";
import { App } from "./app.tsx";
import { logOut } from "./messages/session.ts";

document.addEventListener("visibilitychange", refreshViews);
addEventListener("pagehide", closePage);
addEventListener("pagehide", logOut);
render(<App />, document.body);
