"""For scenarios on fleets: a hub, an office that runs `frond fleet`, and devices with restricted logins."""

import contextlib
import json
import os
import shlex
import subprocess

import pkgs
from jskit import Js
from leafkit import Cli, links
from lib import Transient, true

HUB = """
    listen: 127.0.0.1:{p:h0}
    server_name: hub0
    jetstream { store_dir: "{d}/hub0" }
    leafnodes { listen: 127.0.0.1:{p:l0}, no_advertise: true }
"""


def device_user(name):
    publish = [
        f"telemetry.{name}.>",
        f"fleet.status.{name}",
        f"fleet.result.{name}.>",
        f"$JS.ACK.FLEET_COMMANDS.{name}.>",
        f"$JS.ACK._.*.FLEET_COMMANDS.{name}.>",
    ]
    subscribe = [f"fleet.deliver.{name}", f"_INBOX.{name}.>"]
    return {"user": name, "password": "p", "permissions": {"publish": publish, "subscribe": subscribe}}


class Fleet:
    """`hubs` has the configuration of each member. The office connects to the first one."""

    def __init__(self, env, start_hub, names=("pump-1", "pump-2"), hubs=(HUB,)):
        self.env, self._start_hub = env, start_hub
        users = json.dumps([{"user": "office", "password": "p"}, *map(device_user, names)])
        self._accounts = f"\naccounts {{ APP {{ jetstream: enabled, users: {users} }} }}\nno_auth_user: office\n"
        self.hubs = [self.start_hub(conf) for conf in hubs]
        env.wait("JetStream", lambda: Js(env, "h0").ok("STREAM.NAMES", timeout=2), 40, 0.5, Transient)
        env.wait("the fleet", lambda: self.succeed("init", *names), 30, 1, Transient)

    def start_hub(self, conf=HUB):
        return self._start_hub(conf + self._accounts)

    def frond(self, *words):
        """Runs `frond fleet`."""
        command = shlex.split("frond".join(self.env.sut_cmd.rsplit("frond-server", 1)))
        server = f"nats://office:p@127.0.0.1:{self.env.port('h0')}"
        return subprocess.run(
            [*command, "--server", server, "fleet", *words],
            capture_output=True,
            text=True,
            timeout=60,
            env=os.environ | {"HOME": self.env.dir},
        )

    def succeed(self, *words):
        run = self.frond(*words)
        true(run.returncode == 0, f"frond fleet {words[0]}: {run.stderr.strip()}")
        return run

    def wait_for_states(self, states, *words):
        """Repeats a command until it lists the devices in these states. Returns its exit code and rows."""

        def check():
            run = self.frond(*words, "--json")
            rows = {row["name"]: row for row in json.loads(run.stdout)}
            found = {name: row["state"] for name, row in rows.items()}
            true(found == states, str(found))
            return run.returncode, rows

        return self.env.wait(states, check, 90, 1)

    def send(self, subject, data, *headers):
        """Publishes a command, and returns when the hub has stored it."""
        with contextlib.closing(Js(self.env, "h0")) as client:
            client.put(subject, data, *headers)

    def url(self, name="pump-1", member=0):
        return f"nats://{name}:p@127.0.0.1:{self.env.port(f'l{member}')}"

    def start_device(self, name="pump-1", members=(0,)):
        urls = [self.url(name, member) for member in members]
        server = self.env.sut(f"""
            server_name: {name}
            listen: 127.0.0.1:{self.env.port(name)}
            http: 127.0.0.1:{self.env.port(f"monitor-{name}")}
            store_dir: "{self.env.dir}/{name}"
            leafnodes {{ remotes: [{{ urls: {urls}, fleet: true }}] }}
        """)
        links(self.env, f"monitor-{name}", 1, 30)
        return server

    def wait_for_queue(self, count, name="pump-1"):
        def queued():
            return self.env.http(f"monitor-{name}", "/linkz")["remotes"][0]["fleet"]["msgs"]

        self.env.wait(f"{count} commands on the device", lambda: queued() == count, 45, 0.2)

    def program(self, name="pump-1"):
        """A client of the device that subscribes to its commands."""
        client = Cli(self.env, name)
        client.sub(f"commands.{name}.>")
        return client

    def node(self, source, *args):
        """Runs a module that can import the package and its NATS client. Returns the words that it prints."""
        root = pkgs.checkout(self.env.sut_cmd) or pkgs.skip()
        command = [shlex.split(self.env.sut_cmd)[0], "--input-type=module", "-e", source, *map(str, args)]
        return subprocess.run(command, cwd=root, stdout=subprocess.PIPE, text=True, timeout=120).stdout.split()
