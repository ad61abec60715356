/** One link's page: its state, its last error, the charts and the actions. */
import type { VNode } from "preact";
import { spoolKey } from "../../monitoring/dashboard/message-views.ts";
import type { LinkView, Status } from "../../monitoring/dashboard/views.ts";
import { useView } from "../api.ts";
import { Actions } from "../components/actions.tsx";
import { Chart } from "../components/charts.tsx";
import { State } from "../components/status.tsx";
import {
  dateText,
  KIND_NAMES,
  messagesHref,
  rate,
  roundTrip,
  sentence,
  size,
  spoolBytes,
  spoolCount,
} from "../format.ts";

/** A longer value, such as a list of subjects, gets a row of its own below the others. */
const LONG_FACT = 48;

export function LinkPage({ id, status }: { id: string; status: Status }): VNode {
  const { data, failure } = useView("link", { key: id });
  return (
    <>
      <a href="#/">← All links</a>
      {data === null || failure?.status === 404 ? (
        <p class="card empty">{failure ? sentence(failure.text) : "Loading…"}</p>
      ) : (
        <Details {...data} allowsActions={status.allowsActions} />
      )}
    </>
  );
}

function Details({
  link,
  times,
  series,
  allowsActions,
}: LinkView & { allowsActions: boolean }): VNode {
  const { remoteId, spool } = link;
  const facts = [
    ["Kind", KIND_NAMES[link.kind]],
    ["Address", link.address],
    ["Account", link.accountName],
    ["Account key", link.account === link.accountName ? "" : link.account],
    ["Spool", spool ? `${spoolCount(spool, "message")}, ${spoolBytes(spool)}` : ""],
    ...link.details,
  ];
  return (
    <>
      <section class="card padded stack">
        <div class="link-head">
          <div>
            <h2>{link.name}</h2>
            <State level={link.level}>{link.status}</State>
          </div>
          {remoteId !== null && allowsActions && <Actions link={link} remoteId={remoteId} />}
          {remoteId !== null && !allowsActions && (
            <p class="muted">
              Read-only. Set <code>ui {"{ token }"}</code> to allow actions.
            </p>
          )}
        </div>
        {link.error && (
          <p class="last-error">
            <span class="muted">Last error</span> <code>{link.error}</code>
            {link.errorAt && <span class="muted">{dateText(link.errorAt)}</span>}
          </p>
        )}
        <dl class="facts">
          {facts
            .filter(([, value]) => value !== "")
            .map(([label, value]) => (
              <div key={label} class={(value ?? "").length > LONG_FACT ? "long" : undefined}>
                <dt>{label}</dt>
                <dd>{value}</dd>
              </div>
            ))}
        </dl>
        {spool && (
          <a
            href={messagesHref(
              "spool",
              spoolKey(remoteId, link.spoolPeer ?? link.name),
              link.account,
            )}
          >
            Oldest messages in the spool
          </a>
        )}
      </section>
      <Charts link={link} times={times} series={series} />
    </>
  );
}

function Charts({ link: { spool, level }, times, series }: LinkView): VNode {
  const backlog = spool && (
    <Chart title="Spool size" times={times} lines={{ Size: series.spool }} format={size} />
  );
  // The other charts are empty while the link is down.
  const isBacklogFirst = level !== "up";
  return (
    <div class="charts">
      {isBacklogFirst && backlog}
      <Chart
        title="Messages per second"
        times={times}
        lines={{ In: series.msgsIn, Out: series.msgsOut }}
        format={rate}
      />
      <Chart
        title="Bytes per second"
        times={times}
        lines={{ In: series.bytesIn, Out: series.bytesOut }}
        format={size}
      />
      <Chart title="Round-trip time" times={times} lines={{ RTT: series.rtt }} format={roundTrip} />
      {!isBacklogFirst && backlog}
    </div>
  );
}
