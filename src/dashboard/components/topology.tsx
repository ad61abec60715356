/** The picture of the topology: a card for each server, joined by lines that show the traffic. */
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import type { TopologyNode } from "../../monitoring/dashboard/views.ts";
import { KIND_NAMES, linkHref, rate } from "../format.ts";
import { useWidth } from "./charts.tsx";
import { Icon } from "./status.tsx";
import { edgePath, type Item, layout, NODE_HEIGHT, type Placed } from "./topology-layout.ts";

const trafficOf = ({ rates }: Item): number | null => rates && rates.msgsIn + rates.msgsOut;

export function Topology({ data }: { data: TopologyNode | null }): VNode {
  const box = useRef<HTMLDivElement>(null);
  const width = useWidth(box);
  const { nodes, height } = data && width > 0 ? layout(data, width) : { nodes: [], height: 52 };
  // Broken links are drawn last, so that no other line covers them.
  const edges = nodes.toSorted(
    (a, b) => Number(a.item.level === "down") - Number(b.item.level === "down"),
  );
  return (
    <section class="card" aria-label="Topology">
      <div class="card-head">
        <h2>Topology</h2>
        <p class="muted">Each rate is the link's messages in and out together.</p>
      </div>
      <div class="topology" ref={box} style={{ height: `${height}px` }}>
        <svg class="edges" aria-hidden="true">
          {edges.map((node, i) => node.parent && <Edge key={i} node={node} parent={node.parent} />)}
        </svg>
        <ul>
          {nodes.map((node, i) => (
            <Node key={node.item.key ?? i} node={node} />
          ))}
        </ul>
      </div>
    </section>
  );
}

function Edge({ node, parent }: { node: Placed; parent: Placed }): VNode {
  const { item, side } = node;
  const traffic = trafficOf(item);
  const isLink = item.kind !== "more";
  const idle = { up: "", warning: "", down: "down", off: "disabled" }[item.level];
  return (
    <g class={`edge ${item.level} ${side === 0 ? "indented" : traffic ? "busy" : ""}`}>
      <path
        d={edgePath(node, parent)}
        stroke-width={1.5 + Math.min(3, Math.log10(1 + (traffic ?? 0)) * 0.8)}
      />
      {side !== 0 && isLink && (
        <text
          x={side > 0 ? node.x - 10 : node.x + node.width + 10}
          y={node.y + NODE_HEIGHT / 2 - 8}
          text-anchor={side > 0 ? "end" : "start"}
        >
          {traffic === null ? idle : `${rate(traffic)} msg/s`}
        </text>
      )}
    </g>
  );
}

function captionOf({ item, side }: Placed): string {
  if (item.kind === "more") return item.status || "Listed in the tables";
  if (item.level !== "up") return item.status.replace(/\. (Next attempt|Connecting now).*/, "");
  const traffic = side === 0 ? trafficOf(item) : null;
  const isOwnCluster = item.cluster === item.name;
  const parts = [
    KIND_NAMES[item.kind],
    !isOwnCluster && item.cluster,
    traffic !== null && `${rate(traffic)} msg/s`,
  ];
  return parts.filter(Boolean).join(" · ");
}

function Node({ node }: { node: Placed }): VNode {
  const { item, x, y, width, parent } = node;
  const style = { left: `${x}px`, top: `${y}px`, width: `${width}px`, height: `${NODE_HEIGHT}px` };
  const caption = captionOf(node);
  return (
    <li class={`node ${item.level} ${item.kind}`} style={style} title={`${item.name}: ${caption}`}>
      {item.kind !== "self" && item.kind !== "more" && <Icon level={item.level} />}
      <div>
        {item.key === null ? <b>{item.name}</b> : <a href={linkHref(item.key)}>{item.name}</a>}
        <small>{caption}</small>
        {parent && <span class="unseen">, linked to {parent.item.name}</span>}
      </div>
    </li>
  );
}
