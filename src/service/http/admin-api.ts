/**
 * The operator's API. Requests are signed with the key of the system account, which never changes.
 */
import { printable } from "../../core/index.ts";
import { type AccountRow, readSavedRow } from "../store/account-row.ts";
import type { ApiDeps } from "./api-deps.ts";
import { type HttpAnswer, type HttpRequest, json, members } from "./http-server.ts";
import { Refusal } from "../refusal.ts";

const PREFIX = "/api/v1/admin/accounts";
const MAX_REASON = 200;
const ACTIVE = { state: "active", reason: "" } as const;

export async function answerAdmin(
  { registry, meter, hub }: ApiDeps,
  { method, path, body }: HttpRequest,
): Promise<HttpAnswer> {
  const show = (row: AccountRow): object => {
    const { pending, ...rest } = row;
    return {
      ...rest,
      confirmed: undefined,
      pending: pending && { plan: pending.plan, email: pending.email },
      limits: registry.limitsOf(row),
      usage: meter.of(row.account),
    };
  };
  const changed = (row: AccountRow): HttpAnswer =>
    json(200, { ...show(row), published: !hub.isUnanswered(row.account) });
  const [account = "", verb = ""] = path.slice(PREFIX.length + 1).split("/");
  if (!path.startsWith(PREFIX)) throw new Refusal(404, "NOT_FOUND", "there is nothing here");
  if (method === "GET" && account === "") {
    const accounts = [...registry.rows()].map((row) => {
      const { name, plan, email, state, blocked } = row;
      return {
        account: row.account,
        name,
        plan,
        email,
        state,
        blocked,
        usage: meter.of(row.account),
      };
    });
    return json(200, { accounts });
  }
  if (method === "GET") return json(200, show(registry.known(account)));
  switch (`${method} ${verb}`) {
    case "POST suspend": {
      const suspended = { state: "suspended", reason: reasonIn(body) } as const;
      return changed(await registry.change(account, "operator", "suspend", () => suspended));
    }
    case "POST resume":
      return changed(await registry.change(account, "operator", "resume", () => ACTIVE));
    case "POST delete":
      return changed(await registry.delete(account));
    case "POST restore": {
      const { row, jwt } = members(body);
      return changed(await registry.restore(account, savedRow(row), String(jwt)));
    }
    default:
      throw new Refusal(404, "NOT_FOUND", "there is nothing here");
  }
}

function savedRow(row: unknown): AccountRow {
  const read = readSavedRow(JSON.stringify(row) ?? "");
  if (typeof read !== "string") return read;
  throw new Refusal(400, "BAD_ROW", `the backup holds no such account: ${read}`);
}

function reasonIn(body: string): string {
  const { reason = "" } = body.trim() === "" ? {} : members(body);
  if (typeof reason === "string" && reason.length <= MAX_REASON && printable(reason) === reason) {
    return reason.trim();
  }
  const text = `the reason must be one line of at most ${MAX_REASON} characters`;
  throw new Refusal(400, "BAD_REASON", text);
}
