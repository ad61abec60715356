/** The entry point of the dashboard's page. */
// oxlint-disable-next-line import/no-unassigned-import -- It must run before uPlot loads.
import "./language.ts";
import { render } from "preact";
import { closePage, refreshViews } from "./api.ts";
import { App } from "./app.tsx";
import { logOut } from "./messages/session.ts";
import { FleetPage } from "./views/fleet.tsx";

document.addEventListener("visibilitychange", refreshViews);
if (document.body.hasAttribute("data-fleet")) render(<FleetPage />, document.body);
else {
  addEventListener("pagehide", closePage);
  addEventListener("pagehide", logOut);
  render(<App />, document.body);
}
