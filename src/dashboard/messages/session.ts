/** The page's NATS login. The session is kept only in memory, and a seed is never sent. */
import { useEffect, useState } from "preact/hooks";
import type { Login, MessageViews } from "../../monitoring/dashboard/message-views.ts";
import { type Failure, request, type Result } from "../api.ts";
import { findSeed } from "../../auth/keys/creds.ts";
import { publicKeyOfSeed, signNonce } from "../../auth/keys/key-pair.ts";
import { scriptSigner } from "../../auth/keys/script-signer.ts";

type Fields = Readonly<Record<string, string>>;

interface SessionState {
  readonly who: MessageViews["login"] | null;
  /** Why the last login failed or ended. */
  readonly problem: string;
}

let session = "";
let state: SessionState = { who: null, problem: "" };
let listener: ((state: SessionState) => void) | null = null;

function change(who: SessionState["who"], problem = ""): void {
  state = { who, problem };
  listener?.(state);
}

export function useSession(): SessionState {
  [, listener] = useState(state);
  return state;
}

export async function ask<Name extends keyof MessageViews>(
  name: Name,
  fields: Fields = {},
): Promise<Result<MessageViews[Name]>> {
  const own = session;
  const body = new URLSearchParams({ ...fields, session });
  const result = await request<MessageViews[Name]>(`messages/${name}`, { method: "POST", body });
  const hasEnded = "failure" in result && result.failure.status === 401;
  if (hasEnded && own === session && state.who !== null) change(null, result.failure.text);
  return result;
}

/** Asks once, and again when `fields` change or `refresh` is called. */
export function useAnswer<Name extends keyof MessageViews>(
  name: Name,
  fields: Fields = {},
): { data?: MessageViews[Name]; failure?: Failure; refresh: () => void } {
  const [result, setResult] = useState<Result<MessageViews[Name]> | null>(null);
  const [round, setRound] = useState(0);
  useEffect(() => {
    let isCurrent = true;
    void ask(name, fields).then((answer) => isCurrent && setResult(answer));
    return () => void (isCurrent = false);
  }, [name, JSON.stringify(fields), round]);
  return { ...result, refresh: () => setRound(round + 1) };
}

/** `keyFile` is the text of a `.creds` or seed file, or "". Without a user, `secret` is a token. */
export async function logIn(user: string, secret: string, keyFile: string): Promise<void> {
  const opened = await ask("open");
  if ("failure" in opened) return change(null, opened.failure.text);
  session = opened.data.session;
  const proof = keyFile === "" ? {} : proofOf(keyFile, opened.data.nonce);
  if (proof === null) return change(null, "the file has no valid user seed");
  const result = await ask("login", {
    ...(user === "" ? { auth_token: secret } : { user, pass: secret }),
    ...proof,
  });
  if ("failure" in result) change(null, result.failure.text);
  else change(result.data);
}

function proofOf(keyFile: string, nonce: string): Partial<Login> | null {
  const seed = findSeed(keyFile) ?? "";
  const sig = seed.startsWith("SU") ? signNonce(scriptSigner, seed, nonce) : null;
  if (sig === null) return null;
  const jwt = /\beyJ[\w-]+\.[\w-]+\.[\w-]+/.exec(keyFile)?.[0];
  return jwt === undefined
    ? { nkey: publicKeyOfSeed(scriptSigner, seed) ?? "", sig }
    : { jwt, sig };
}

export function logOut(): void {
  if (state.who === null) return;
  navigator.sendBeacon("api/messages/logout", new URLSearchParams({ session }));
  change(null);
}
