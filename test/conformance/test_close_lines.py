"""The last line of a connection that the server closes.

Clients decide by it whether they return: nats.py closes for good after an error."""
import time
from contextlib import suppress
import nk
from lib import eq
from h import ask_json, sub
from test_jwt import Op, push, user
from test_reload import reload, start

DENIED = "Authorization Violation"
ACCOUNT_FULL = "maximum account active connections exceeded"
OPEN, CLOSED = "stays open", "closes without an error"
LISTED = "accounts { A { users [%s] }, B { users [{ user: other, password: p }%s] } }\n"
ANN = "{ user: ann, password: p }"
AS_ANN = {"user": "ann", "pass": "p"}


def ann_with(option):
    return LISTED % ("{ user: ann, password: p, %s }" % option, "")


def last_line(c, want):
    if want == OPEN:
        return c.sync() or OPEN
    errors = [u[1][0].strip("'") for u in c.eof() if u[0] == "-ERR"]
    return errors[-1] if errors else CLOSED


def test_close_lines_of_a_reload(env):
    listed, single = LISTED % (ANN, ""), "authorization " + ANN
    cases = {
        # These come first: nats-server keeps an earlier list of users when a reload switches to a single login.
        "the single password changes": (single, single.replace("p }", "new }"), AS_ANN, CLOSED),
        "the token changes": ("authorization { token: a }", "authorization { token: b }", {"auth_token": "a"}, DENIED),
        "a login is added": ("", single, {}, DENIED),
        "the user moves to another account": (listed, LISTED % ("", ", " + ANN), AS_ANN, CLOSED),
        "the user is removed": (listed, LISTED % ("", ""), AS_ANN, CLOSED),
        "the account is removed": (listed, "accounts { B { users [{ user: other, password: p }] } }", AS_ANN, CLOSED),
        "the listed password changes": (listed, LISTED % ("{ user: ann, password: new }", ""), AS_ANN, DENIED),
        "the connection type is withdrawn": (listed, ann_with("allowed_connection_types: [MQTT]"), AS_ANN, DENIED),
        "the user gets permissions": (listed, ann_with("permissions { publish: a }"), AS_ANN, OPEN),
        "a login is added for others": ("", LISTED % ("", ""), AS_ANN, CLOSED),
    }
    s = start(env, "")
    seen = {}
    for name, (before, after, login, want) in cases.items():
        reload(s, before)
        c = env.client("c", **login)
        reload(s, after)
        seen[name] = last_line(c, want)
        c.close()
    eq(seen, {name: case[-1] for name, case in cases.items()})


def test_close_line_of_a_removed_no_auth_user(env):
    s = start(env, LISTED % (ANN, "") + "no_auth_user: ann")
    c = env.client("c")
    reload(s, LISTED % ("", ""))
    eq(last_line(c, CLOSED), CLOSED)


def test_close_line_above_a_lower_max_connections(env):
    s = start(env, "")
    clients = [env.client("c"), env.client("c")]
    reload(s, "max_connections: 1")
    for c in clients:
        with suppress(OSError):
            c.send("PING\r\n")
    eq(sorted(" ".join(c.next()[1]).strip("'") for c in clients), ["", "maximum connections exceeded"])


def test_close_lines_of_a_new_account_jwt(env):
    operator, role = Op(env), nk.Key("account")
    now = int(time.time())

    def scope(*subjects):
        template = {"pub": {"allow": list(subjects)}, "subs": -1, "data": -1, "payload": -1, "bearer_token": True}
        return {"signing_keys": [{"kind": "user_scope", "key": role.public, "role": "pump", "template": template}]}

    plain = {"signing_keys": [role.public]}
    cases = {
        "the role gains a right": (scope("a"), scope("a", "b"), CLOSED),
        "the role loses a right": (scope("a", "b"), scope("a"), CLOSED),
        "the key gets a scope": (plain, scope("a"), CLOSED),
        "the key is removed": (plain, {}, CLOSED),
        "another key is added": (plain, {"signing_keys": [role.public, nk.Key("account").public]}, OPEN),
        "the default permissions change": (plain, {**plain, "default_permissions": {"pub": {"allow": ["a"]}}}, OPEN),
        "the user is revoked": (plain, {**plain, "revocations": {"*": now + 3600}}, "User Authentication Revoked"),
        "bearer tokens are disallowed": (plain, {**plain, "limits": {"disallow_bearer": True}}, DENIED),
        "the connection limit falls": (plain, {**plain, "limits": {"conn": 0}}, ACCOUNT_FULL),
        "the subscription limit falls": (plain, {**plain, "limits": {"subs": 1}}, "maximum subscriptions exceeded"),
    }
    env.sut(operator.full("authorization { timeout: 15 }"))
    admin = user(env, operator.sys)
    seen = {}
    for name, (before, after, want) in cases.items():
        account = operator.account(name, iat=now - 60, **before)
        eq(push(admin, operator.jwts[name]).get("error"), None)
        rights = {"bearer_token": True} if before is plain else {"scoped": True}
        c = user(env, role, issuer_account=account.public, **rights)
        sub(c, "a", "1")
        sub(c, "b", "2")
        c.sync()
        operator.account(name, iat=now - 30, **after)
        eq(push(admin, operator.jwts[name]).get("error"), None)
        seen[name] = last_line(c, want)
    eq(seen, {name: case[-1] for name, case in cases.items()})


def test_close_lines_of_a_kick_and_a_shutdown(env):
    s = start(env, "accounts { SYS { users [%s] } }\nsystem_account: SYS" % ANN)
    admin, kicked, last = env.client("c", **AS_ANN), env.client("c"), env.client("c")
    info = kicked.server_info
    ask_json(admin, f"$SYS.REQ.SERVER.{info['server_id']}.KICK", '{"cid": %d}' % info["client_id"])
    eq(last_line(kicked, CLOSED), CLOSED)
    s.stop()
    eq(last_line(last, CLOSED), CLOSED)
