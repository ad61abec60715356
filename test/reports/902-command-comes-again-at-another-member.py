"""A cluster has a spool template for commands, and a device knows one URL. Its member restarts, so the device moves
to the announced address and gets a command there. When that member stops too, the device returns. It must not get the
command again, unless the members warned at their start that a template repeats messages in a cluster.
"""

import re
import time

import rep
from leafkit import links
from lib import eq
from mesh import conf, joined
from storagekit import Reader, publish

LEAFNODES = """
    authorization { users: [{ user: pump-1, password: p }] }
    spools: [{ user: "*", subjects: ["commands.{{name()}}.>"], max_age: 7d }]
"""
DEVICE = """
    server_name: pump-1
    listen: 127.0.0.1:{p:device}
    leafnodes { remotes: [{ url: "nats://pump-1:p@127.0.0.1:{p:l1}", reconnect_max: 1s }] }
"""


def member(n):
    return conf(n, "C", (1, 2), hub=True, leaf=LEAFNODES, top=f'store_dir: "{{d}}/S{n}"\n')


def case(env, start):
    first, second = start(member(1)), start(member(2))
    joined(env, 1, 2)
    start(DEVICE)
    links(env, "m1", 1)
    program = Reader(env, port="device", subject="commands.pump-1.>")
    time.sleep(1)
    first.stop()
    links(env, "m2", 1, 20)
    start(member(1))
    joined(env, 1, 2)
    time.sleep(2)
    publish(env, 1, 1, subject="commands.pump-1.dose", port="c2")
    env.wait("the command", lambda: program.got)
    time.sleep(2)
    second.stop()
    links(env, "m1", 1, 20)
    time.sleep(4)
    start_log = first.text().partition("Server is ready")[0]
    if not re.search(r"(?i)\[WRN\](?=.*cluster)(?=.*(template|spools))", start_log):
        eq(len(program.got), 1, "deliveries of one command, without a warning:")


rep.main(case)
