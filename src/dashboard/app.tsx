/** The frame of the page: header, navigation, the state of the connection, and the current view. */
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Status } from "../monitoring/dashboard/views.ts";
import { useAddress } from "./address.ts";
import { type Live, useView } from "./api.ts";
import { Icon } from "./components/status.tsx";
import { ThemeButton } from "./components/theme.tsx";
import { clockTime, duration, sentence, size } from "./format.ts";
import { Messages } from "./messages/messages.tsx";
import { Accounts } from "./views/accounts.tsx";
import { Clients } from "./views/clients.tsx";
import { Devices } from "./views/devices.tsx";
import { Events } from "./views/events.tsx";
import { Explain } from "./views/explain.tsx";
import { LinkPage } from "./views/link.tsx";
import { Overview } from "./views/overview.tsx";
import { Servers } from "./views/servers.tsx";
import { Streams } from "./views/streams.tsx";

const TABS: Readonly<
  Record<string, readonly [string, (props: { status: Status; path: readonly string[] }) => VNode]>
> = {
  "": ["Overview", Overview],
  devices: ["Devices", Devices],
  servers: ["Servers", Servers],
  clients: ["Clients", Clients],
  accounts: ["Accounts", Accounts],
  streams: ["Streams", Streams],
  messages: ["Messages", Messages],
  events: ["Events", Events],
  explain: ["Check a subject", Explain],
};

/** The tab, the path below it and the key of a link, from `#/messages/live` or `#/link/KEY`. */
function useRoute(): {
  readonly tab: string;
  readonly path: string[];
  readonly link: string | null;
} {
  const [tab = "", ...path] = useAddress().path;
  const link = tab === "link" ? (path[0] ?? "") : null;
  return { tab: Object.hasOwn(TABS, tab) ? tab : "", path, link };
}

export function App(): VNode {
  const live = useView("status");
  const { data: status, failure } = live;
  const { tab, path: below, link } = useRoute();
  const main = useRef<HTMLElement>(null);
  const View = TABS[tab]?.[1] ?? Overview;
  useEffect(() => {
    const down = status?.links.down ?? 0;
    const alarm = failure === null ? (down === 0 ? "" : `(${down} down) `) : "(offline) ";
    document.title = `${alarm}${status === null ? "" : `${status.name} · `}Frond`;
  }, [status, failure]);
  // The element that led to a link's page is gone, so the focus needs a new place.
  useEffect(() => {
    if (link !== null) main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [link]);
  return (
    <>
      <header>
        <button class="skip" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <Identity {...live} />
        <nav aria-label="Views">
          {Object.entries(TABS).map(([path, [title]]) => (
            <a key={path} href={`#/${path}`} aria-current={path === tab ? "page" : undefined}>
              {title}
            </a>
          ))}
        </nav>
      </header>
      <main ref={main} tabIndex={-1}>
        <div role="alert">{failure && <Offline {...live} />}</div>
        {status && (
          <div class={failure ? "stack stale" : "stack"}>
            {link === null ? (
              <View status={status} path={below} />
            ) : (
              <LinkPage key={link} id={link} status={status} />
            )}
          </div>
        )}
      </main>
    </>
  );
}

function Identity({ data, failure }: Live<Status>): VNode {
  const facts = data && [
    ...data.fleetNames.map((name) => `Fleet device ${name}`),
    data.cluster && `Cluster ${data.cluster}`,
    `Frond ${data.version}`,
    `running for ${duration(data.uptime)}`,
    size(data.memory),
  ];
  return (
    <div class="identity">
      <img src="icon.svg" alt="" width={36} height={36} />
      <div class="title">
        <h1>{data?.name ?? "Frond"}</h1>
        <p class="muted">{facts?.filter(Boolean).join(" · ")}</p>
      </div>
      <span class={`pill ${failure ? "down" : data ? "up" : "off"}`}>
        {failure ? "Offline" : data ? "Live" : "Connecting"}
      </span>
      <ThemeButton />
    </div>
  );
}

function Offline({ failure, receivedAt }: Live<Status>): VNode {
  const isRefused = failure !== null && failure.status >= 400 && failure.status < 500;
  return (
    <div class="banner down offline">
      <Icon level="down" />
      <div>
        <h2>{isRefused ? "The server refuses this page" : "The server is unreachable"}</h2>
        <p>
          {failure?.status !== 0 && `${sentence(failure?.text ?? "")} `}
          {receivedAt !== null && `The data below is from ${clockTime(receivedAt)}. `}
          This page keeps trying.
        </p>
      </div>
    </div>
  );
}
