import { StartOptions, Server } from './frond.js';
export { Server, StartOptions } from './frond.js';

/** A test runner's hook that registers a function to run after the tests. */
type After = (done: () => Promise<void>) => unknown;
/** Controls the connection between a hub and its leaf node. */
interface TestLink {
    /** Cuts the link, and resolves once the leaf node notices. Reconnecting fails until `mend`. */
    break(): Promise<void>;
    /** Allows reconnecting, and resolves when the link is up again. */
    mend(): Promise<void>;
}
interface TestLeafOptions {
    readonly hub?: StartOptions | undefined;
    /** Its first remote without a URL leads to the hub. Without `remotes`, one is added. */
    readonly leaf?: StartOptions | undefined;
}
/**
 * Starts a server for a test file: `const server = await testServer(after)`. Without top-level
 * `await`, as in CommonJS, await the promise in each test.
 */
declare function testServer(after: After, options?: StartOptions): Promise<Server>;
/** Starts a fully connected cluster: `const [one, two, three] = await testCluster(after)`. */
declare function testCluster(after: After, { size, ...options }?: StartOptions & {
    readonly size?: number;
}): Promise<Server[]>;
/**
 * Starts clusters `c1`, `c2` and so on, joined by gateways, and returns the servers of each:
 * `const [[east], [west]] = await testSuperCluster(after)`.
 */
declare function testSuperCluster(after: After, { clusters, size, ...options }?: StartOptions & {
    readonly clusters?: number;
    readonly size?: number;
}): Promise<Server[][]>;
/** Starts a hub and a connected leaf node, with a link that the test can break. */
declare function testLeaf(after: After, options?: TestLeafOptions): Promise<{
    readonly hub: Server;
    readonly leaf: Server;
    readonly link: TestLink;
}>;

/**
 * Ends a test server as `kill -9` would: its connections break, and it loses what it has not written.
 * Only a folder that you have named gets an orderly stop's writes.
 */
declare function crashServer(server: Server): Promise<void>;
/**
 * Stops a test server unless it has crashed, and returns its next run. That has the first options, the same
 * ports, and the file streams and spools of the last run.
 */
declare function restartServer(server: Server): Promise<Server>;

interface FaultProxyOptions {
    /** The port of the target server. */
    readonly port: number;
    readonly host?: string;
    /**
     * The bandwidth towards the target, in bytes per second. `down` is the reverse. Default: no
     * limit.
     */
    readonly up?: number;
    readonly down?: number;
    /** The added latency in each direction, in milliseconds. */
    readonly delay?: number;
    /**
     * By default, the addresses that the server announces to clients and leaf nodes are replaced with
     * the proxy's, so that nobody reconnects around it. `true` forwards them unchanged. Addresses
     * inside TLS or WebSocket cannot be replaced: set `ignoreDiscoveredServers` on such a remote, or
     * `ignoreClusterUpdates` on such a client.
     */
    readonly passGossip?: boolean;
}
declare class FaultProxy {
    #private;
    /** The total number of accepted connections. */
    connections: number;
    /** Bytes forwarded towards the target, and back. */
    bytesUp: number;
    bytesDown: number;
    /** The TCP segments that the input of both directions would take on Ethernet. */
    segments: number;
    /** Listens on a free port of 127.0.0.1. */
    static start(options: FaultProxyOptions): Promise<FaultProxy>;
    private constructor();
    get port(): number;
    /** Connections that are open now. */
    get open(): number;
    /** Changes the bandwidth of open and future connections, in bytes per second. */
    throttle(up: number, down: number): void;
    /** Silently stops forwarding on the open connections. `stall(false)` resumes it. */
    stall(isStalled?: boolean): void;
    /** Resets new connections while `isRefusing` is true. */
    refuse(isRefusing: boolean): void;
    /** Resets all connections; new ones are accepted, unless `refuse` says otherwise. */
    cut(): void;
    close(): Promise<void>;
}

interface VirtualClusterOptions {
    /** The number of cluster members. Default: 3. */
    readonly size?: number;
    /** The number of leaf nodes, each of which can connect to any member. Default: 0. */
    readonly leaves?: number;
    /** The seed for all random choices, such as queue group members and reconnect delays. */
    readonly seed?: number;
}
interface VirtualCluster {
    readonly members: readonly VirtualServer[];
    readonly leaves: readonly VirtualServer[];
    /** Advances virtual time. Messages move and handlers run only during this call. */
    readonly run: (milliseconds: number) => void;
}
interface VirtualServer {
    readonly name: string;
    /** Connects a client, which reconnects to this server and resubscribes after a disconnect. */
    connect(): VirtualClient;
    /** Crashes the server. Its leaf nodes fail over to other members. */
    kill(): void;
    /** Restarts a killed server. */
    restart(): void;
}
interface VirtualClient {
    publish(subject: string, text?: string, reply?: string): void;
    /**
     * Subscribes to a subject. `queue` names a queue group, in which one member gets each message.
     */
    subscribe(subject: string, handler: (message: VirtualMessage) => void, queue?: string): void;
    close(): void;
}
interface VirtualMessage {
    readonly subject: string;
    readonly text: string;
    /** The reply subject, or "". */
    readonly reply: string;
}
/** Creates a connected system: `const { members, leaves, run } = virtualCluster({ leaves: 2 })`. */
declare function virtualCluster(options?: VirtualClusterOptions): VirtualCluster;

export { FaultProxy, crashServer, restartServer, testCluster, testLeaf, testServer, testSuperCluster, virtualCluster };
export type {
  After,
  FaultProxyOptions,
  TestLeafOptions,
  TestLink,
  VirtualClient,
  VirtualCluster,
  VirtualClusterOptions,
  VirtualMessage,
  VirtualServer,
};
