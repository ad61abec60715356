/** The Messages tab: the login, and the choice between the views that show payloads. */
import type { VNode } from "preact";
import type { Status } from "../../monitoring/dashboard/views.ts";
import { messagesHref, sentence } from "../format.ts";
import { Field, submitted } from "./list.tsx";
import { LiveSubject } from "./live.tsx";
import { logIn, logOut, useSession } from "./session.ts";
import { Browse, Spools } from "./stored.tsx";

const SOURCES = { live: "Live", spool: "Spools", stream: "Streams", bucket: "Buckets" };

export function Messages({ status, path }: { status: Status; path: readonly string[] }): VNode {
  const { who, problem } = useSession();
  const [source = "live", chosen = "", owner = ""] = path;
  if (!status.showsMessages)
    return (
      <p class="card empty">
        This server shows no messages. With <code>ui {"{ messages: true }"}</code>, a NATS user can
        log in here to watch a subject and to read spools, streams and buckets.
      </p>
    );
  if (who === null) return <LoginForm problem={problem} />;
  const isForeign = owner !== "" && owner !== who.accountId;
  return (
    <>
      <div class="link-head">
        <nav aria-label="Sources of messages">
          {Object.entries(SOURCES).map(([name, title]) => (
            <a
              key={name}
              href={messagesHref(name)}
              aria-current={name === source ? "page" : undefined}
            >
              {title}
            </a>
          ))}
        </nav>
        <p>
          <span class="muted">
            {who.user} in account {who.account}{" "}
          </span>
          <button onClick={logOut}>Log out</button>
        </p>
      </div>
      {isForeign && (
        <p class="card empty">
          This {source} belongs to another account. Log in as one of its users to read it.
        </p>
      )}
      {source === "live" && <LiveSubject />}
      {!isForeign && source === "spool" && <Spools chosen={chosen} account={who.accountId} />}
      {!isForeign && (source === "stream" || source === "bucket") && (
        <Browse key={source} kind={source} chosen={chosen} account={who.accountId} />
      )}
    </>
  );
}

async function logInWith(input: (name: string) => HTMLInputElement): Promise<void> {
  const keyFile = (await input("file").files?.[0]?.text()) ?? "";
  await logIn(input("user").value, input("secret").value, keyFile);
}

function LoginForm({ problem }: { problem: string }): VNode {
  return (
    <form class="card padded stack login" onSubmit={submitted((input) => void logInWith(input))}>
      <div>
        <h2>Log in as a NATS user</h2>
        <p class="muted">You will see only the messages that this user may read.</p>
      </div>
      <Field label="User" name="user" placeholder="Empty for a token" />
      <label>
        Password or token
        <input name="secret" type="password" />
      </label>
      <label>
        Or a .creds or nkey file
        <input name="file" type="file" />
        <small>The seed stays in this browser.</small>
      </label>
      {!isSecureContext && (
        <p class="state warning">
          This page has no HTTPS, so passwords and messages cross the network unencrypted.
        </p>
      )}
      {problem && (
        <p role="alert" class="state down">
          {sentence(problem)}
        </p>
      )}
      <button class="primary">Log in</button>
    </form>
  );
}
