/**
 * Positions the topology's nodes. With enough room, leaf nodes are left of this server and all
 * other links right of it. Otherwise the nodes form an indented list.
 */
import type { TopologyNode } from "../../monitoring/dashboard/views.ts";
import { count } from "../format.ts";

export const NODE_HEIGHT = 52;
const ROW = 62;
const MIN_NODE_WIDTH = 150;
const MAX_NODE_WIDTH = 400;
const MIN_GAP = 130;
const INDENT = 26;

/** A node, or the stand-in for the children that the server left out. */
export type Item = Omit<TopologyNode, "kind"> & { readonly kind: TopologyNode["kind"] | "more" };

export interface Placed {
  readonly item: Item;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly parent: Placed | null;
  /** 1 if the node is right of its parent, -1 if left, 0 if below. */
  readonly side: number;
}

function childrenOf(item: Item): Item[] {
  const { count: hidden, down } = item.more;
  if (hidden === 0) return [...item.children];
  const more: Item = {
    ...item,
    name: `${count(hidden)} more`,
    kind: "more",
    key: null,
    level: down > 0 ? "down" : "off",
    status: down > 0 ? `${count(down)} with a link down` : "",
    rates: null,
    children: [],
    more: { count: 0, down: 0 },
  };
  return [...item.children, more];
}

const rowsOf = (items: readonly Item[]): number =>
  items.reduce((sum, item) => sum + Math.max(1, rowsOf(childrenOf(item))), 0);

const depthOf = (items: readonly Item[]): number =>
  Math.max(0, ...items.map((item) => 1 + depthOf(childrenOf(item))));

export function layout(root: TopologyNode, width: number): { nodes: Placed[]; height: number } {
  const children = childrenOf(root);
  const hasLeaves = children.some(({ kind }) => kind === "leaf");
  const isLeft = ({ kind }: Item): boolean => kind === "leaf" || (kind === "more" && hasLeaves);
  const [left, right] = [children.filter(isLeft), children.filter((item) => !isLeft(item))];
  const gaps = depthOf(left) + depthOf(right);
  const room = (width - gaps * MIN_GAP) / (gaps + 1);
  if (room < MIN_NODE_WIDTH) return indented(root, width);
  const rootWidth = Math.min(room, 220);
  const nodeWidth = Math.min(MAX_NODE_WIDTH, (width - rootWidth) / gaps - MIN_GAP);
  const gap = Math.min(340, (width - rootWidth) / gaps - nodeWidth);
  const column = gaps === 0 ? 0 : gap + nodeWidth;
  const rows = Math.max(1, rowsOf(left), rowsOf(right));
  const x = (width - rootWidth - gaps * column) / 2 + depthOf(left) * column;
  const centre: Placed = {
    item: root,
    x,
    y: ((rows - 1) / 2) * ROW,
    width: rootWidth,
    parent: null,
    side: 0,
  };
  const nodes = [centre];
  const place = (items: readonly Item[], parent: Placed, side: number): void => {
    let top = parent.y - ((rowsOf(items) - 1) / 2) * ROW;
    for (const item of items) {
      const span = rowsOf([item]);
      const at = side > 0 ? parent.x + parent.width + gap : parent.x - column;
      const node = { item, x: at, y: top + ((span - 1) / 2) * ROW, width: nodeWidth, parent, side };
      nodes.push(node);
      place(childrenOf(item), node, side);
      top += span * ROW;
    }
  };
  place(left, centre, -1);
  place(right, centre, 1);
  return { nodes, height: (rows - 1) * ROW + NODE_HEIGHT };
}

function indented(root: Item, width: number): { nodes: Placed[]; height: number } {
  const nodes: Placed[] = [];
  const place = (item: Item, parent: Placed | null): void => {
    const x = parent === null ? 0 : parent.x + INDENT;
    const node = { item, x, y: nodes.length * ROW, width: width - x, parent, side: 0 };
    nodes.push(node);
    for (const child of childrenOf(item)) place(child, node);
  };
  place(root, null);
  return { nodes, height: (nodes.length - 1) * ROW + NODE_HEIGHT };
}

/** The SVG path from a node's parent to the node. */
export function edgePath({ x, y, width, side }: Placed, parent: Placed): string {
  const [fromY, toY] = [parent.y + NODE_HEIGHT / 2, y + NODE_HEIGHT / 2];
  if (side === 0) return `M${parent.x + INDENT / 2} ${parent.y + NODE_HEIGHT}V${toY}H${x}`;
  const [from, to] = side > 0 ? [parent.x + parent.width, x] : [parent.x, x + width];
  // The last stretch is straight, to carry the label.
  const bend = to - side * 80;
  const middle = (from + bend) / 2;
  return `M${from} ${fromY}C${middle} ${fromY} ${middle} ${toY} ${bend} ${toY}H${to}`;
}
