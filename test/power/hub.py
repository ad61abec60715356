"""A hub and a device with the files of `frond fleet create`. One of them is on a card."""

import json
import os
import shlex
import shutil
import subprocess
import time
from pathlib import Path

from card import Card
from device import TIMEOUT
from lib import Server, eq, true
from mqttkit import mq

PORTS = ("port", "leaf-port", "monitor-port", "device-port", "device-monitor-port", "device-mqtt-port")
MIB = 1 << 20
# A slow machine must not let the interval's sync hide a loss.
NO_INTERVAL = ("sync_interval: 5s", 'sync_interval: "1h"')
DECLINE = ('"always"', '"interval"')


class Fleet:
    def __init__(self, env, *edits, folder="card/hub", device_folder="pump", hub_program=None):
        self.hub_program = hub_program
        self.env, self.card, self.folder, self.sent = env, Card(env), folder, 0
        self.device_folder = device_folder
        self.frond("fleet create acme --hub 127.0.0.1 " + " ".join(f"--{name} {env.port(name)}" for name in PORTS))
        self.install(NO_INTERVAL, *edits)
        self.start_hub()
        self.frond("fleet issue acme pump")
        self.frond(f"fleet install acme/devices/pump.tar --dir {device_folder}")

    def run(self, command, codes=(0,)):
        path = os.path.dirname(self.env.ref_cmd) + os.pathsep + os.environ["PATH"]
        variables = {"PATH": path, "HOME": self.env.dir, "NATS_TIMEOUT": f"{TIMEOUT}s"}
        variables["XDG_CONFIG_HOME"] = self.env.dir + "/.config"
        result = subprocess.run(shlex.split(command), capture_output=True, text=True, cwd=self.env.dir, env=variables)
        true(result.returncode in codes, f"{command}: {result.returncode} {result.stdout} {result.stderr}")
        return result.stdout + result.stderr

    def frond(self, words, codes=(0,)):
        return self.run(self.env.sut_cmd.replace("frond-server.js", "frond.js") + " " + words, codes)

    def manage(self, words=""):
        """The exit code also tells of offline devices and open requests."""
        return self.frond("--context acme fleet " + words, range(4))

    def api(self, call):
        return json.loads(self.run(f"nats --context acme request --raw $JS.API.{call} ''"))

    def install(self, *edits):
        conf = Path(self.env.dir, "acme/hub.conf")
        for old, new in edits:
            true(old in conf.read_text(), f"hub.conf lacks {old}")
            conf.write_text(conf.read_text().replace(old, new))
        self.frond("fleet create acme")
        self.frond(f"fleet install acme/hubs/127.0.0.1.tar --dir {self.folder}")

    def _start(self, folder, variables="", program=None):
        command, name = f"env -C {folder} {variables} {program or self.env.sut_cmd}", f"server{len(self.env.servers)}"
        server = Server(self.env, command, "", name, ["-c", "server.conf"], wait=False)
        self.env.servers.append(server)
        server.wait_log("Server is ready", TIMEOUT)
        return server

    def start_hub(self, variables=""):
        self.hub = self._start(self.folder, variables, self.hub_program)

    def start_device(self):
        self.device = self._start(self.device_folder)
        self.program = self.env.client("device-port")
        self.program.s.settimeout(TIMEOUT)
        self.program.send("SUB job 1\r\n")

    def cut(self):
        self.card.cut(self.hub.proc)
        self.start_hub()

    def read(self, count, size=1, subject="level"):
        for _ in range(count):
            self.sent += 1
            value = str(self.sent).ljust(size, "x")
            self.program.send(f"PUB {subject}.{self.sent} {len(value)}\r\n{value}\r\n")
        self.program.sync(TIMEOUT)

    def drain(self):
        def waiting():
            return self.env.http("device-monitor-port", "/linkz", TIMEOUT)["remotes"][0]["spool"]["msgs"]

        self.env.wait("an empty spool", lambda: waiting() == 0, 2 * TIMEOUT)

    def stored(self):
        """Each reading has its own subject, so a repeat cannot hide a loss."""
        return self.api("STREAM.INFO.READINGS")["state"].get("num_subjects", 0)

    def request(self, name):
        self.manage(f"request pump job {name} --id {name} --no-wait")

    def next_job(self):
        _, words, _, payload = self.program.next(2 * TIMEOUT)
        self.program.send(f"PUB {words[2]} 2\r\nok\r\n")
        return payload.decode()

    def state(self, name):
        return json.JSONDecoder().raw_decode(self.manage(f"result {name} --json"))[0][0]["state"]


def hub_loses_readings_until_a_reload_turns_syncs_on(env, _rng):
    """The first half is the control for the other cases of a hub."""
    fleet = Fleet(env, DECLINE)
    fleet.start_device()
    fleet.read(100)
    fleet.drain()
    fleet.cut()
    kept = fleet.stored()
    true(kept < 100, "a cut has lost no unsynced reading")
    true("has stopped uncleanly" in fleet.manage(), "no warning")
    fleet.install((': "interval"', ': "always"'))
    fleet.hub.reload()
    fleet.hub.wait_log("Reloaded server configuration", TIMEOUT)
    fleet.read(100)
    fleet.drain()
    fleet.cut()
    eq(fleet.stored(), kept + 100)
    true("uncleanly" not in fleet.manage(), "a warning without a loss")


def hub_keeps_a_backlog(env, rng):
    fleet = Fleet(env)
    fleet.hub.stop()
    fleet.start_device()
    fleet.read(20_000)
    fleet.start_hub()
    part = rng.randint(1000, 15_000)
    env.wait("a part", lambda: env.http("monitor-port", "/jsz", TIMEOUT)["messages"] > part, 2 * TIMEOUT, 0.01)
    fleet.cut()
    fleet.drain()
    fleet.cut()
    eq(fleet.stored(), fleet.sent)


def hub_keeps_live_readings_that_share_syncs(env, rng):
    """Alarms do not linger at the device, so many of them wait at the hub when its power is cut."""
    fleet = Fleet(env)
    fleet.start_device()
    for _ in range(3):
        for _ in range(rng.randint(30, 60)):
            fleet.read(1, subject="alarm")
            time.sleep(0.02)
        fleet.cut()
        fleet.drain()
    fleet.cut()
    eq(fleet.stored(), fleet.sent)


def hub_runs_a_request_once(env, _rng):
    fleet = Fleet(env)
    fleet.start_device()
    fleet.request("reboot")
    eq(fleet.next_job(), "reboot")
    fleet.cut()
    fleet.request("reboot")
    fleet.request("last")
    eq(fleet.next_job(), "last")
    env.wait("the result", lambda: fleet.state("last") == "done", TIMEOUT)
    fleet.device.stop()
    fleet.cut()
    eq([fleet.state("reboot"), fleet.state("last")], ["done", "done"])


def hub_cancels_only_what_it_never_sends(env, _rng):
    fleet = Fleet(env)
    fleet.request("withdrawn")
    fleet.request("sent")
    fleet.manage("cancel withdrawn")
    fleet.cut()
    eq(fleet.state("withdrawn"), "cancelled")
    fleet.start_device()
    eq(fleet.next_job(), "sent")
    fleet.request("begun")
    eq(fleet.program.next(TIMEOUT)[3], b"begun")
    fleet.device.kill()
    fleet.cut()
    fleet.manage("cancel begun")
    true(fleet.state("begun") != "cancelled", "a request that has run is called cancelled")


def hub_keeps_deletions(env, _rng):
    fleet = Fleet(env)
    fleet.start_device()
    fleet.read(10)
    fleet.drain()
    fleet.device.stop()
    fleet.request("waiting")
    fleet.api("STREAM.PURGE.READINGS")
    fleet.cut()
    eq(fleet.stored(), 0)
    fleet.manage("forget pump")
    fleet.cut()
    eq(fleet.api("STREAM.INFO.FLEET_COMMANDS")["state"]["messages"], 0)
    true("pump" not in fleet.api("CONSUMER.NAMES.FLEET_COMMANDS")["consumers"], "the device is back")
    fleet.api("STREAM.DELETE.READINGS")
    fleet.cut()
    true("READINGS" not in fleet.api("STREAM.NAMES")["streams"], "the stream is back")


def hub_works_again_after_a_tight_disk(env, _rng):
    fleet = Fleet(env)
    fleet.start_device()
    fleet.read(350, 100_000)
    fleet.drain()
    true("warning" not in fleet.manage(), "a healthy hub has a warning")
    fleet.hub.stop()
    other = fleet.card.path / "other"
    other.write_bytes(bytes(shutil.disk_usage(fleet.card.path).free - 6 * MIB))
    fleet.start_hub()
    listing = fleet.manage()
    for text in ("refuses writes", "short of disk", ", not 30.0 days"):
        true(text in listing, listing)
    eq(env.http("monitor-port", "/healthz")["status"], "ok")
    fleet.read(200, 100_000)
    fleet.drain()
    other.unlink()
    env.wait("the end of the warnings", lambda: "The hub" not in fleet.manage(), TIMEOUT)
    fleet.request("after")
    eq(fleet.next_job(), "after")


def hub_is_restored_on_a_smaller_disk(env, _rng):
    fleet = Fleet(env, folder="large")
    fleet.start_device()
    fleet.read(100)
    fleet.drain()
    fleet.run("nats --context acme backup account --force backup")
    fleet.hub.stop()
    fleet.folder = "card/hub"
    fleet.install()
    fleet.start_hub()
    advice = fleet.manage()
    true("frond fleet issue" in advice and "fleet init" not in advice, advice)
    fleet.run("nats --context acme backup restore account backup")
    fleet.cut()
    fleet.read(1)
    fleet.drain()
    eq(fleet.stored(), 101)
    fleet.request("after")
    eq(fleet.next_job(), "after")


def nats_server_hub_is_repaired_after_a_cut(env, _rng):
    """Follows the recipe for a restored hub. The device sleeps through the second cut and its repair."""
    fleet = Fleet(env, hub_program=env.ref_cmd)
    fleet.start_device()
    fleet.read(20)
    fleet.drain()
    fleet.hub.stop()
    for path in fleet.card.path.rglob("*"):
        descriptor = os.open(path, os.O_RDONLY)
        os.fsync(descriptor)
        os.close(descriptor)
    fleet.start_hub()

    def audit(flags=""):
        return json.JSONDecoder().raw_decode(fleet.manage(f"audit --since 7d --json {flags}"))[0][0]

    def becomes_complete(flags=""):
        end = time.monotonic() + TIMEOUT
        while (row := audit(flags))["state"] != "complete":
            true(time.monotonic() < end, f"the audit with {flags or 'no flag'} finds {row}")
        eq([fleet.stored(), fleet.api("STREAM.INFO.READINGS")["state"]["messages"]], [fleet.sent] * 2)

    fleet.read(200)
    fleet.drain()
    eq(audit()["state"], "complete")
    fleet.cut()
    lost = fleet.sent - fleet.stored()
    true(lost > 0, "the cut has lost no reading")
    env.wait("the device's answer", lambda: audit()["state"] != "unknown", TIMEOUT)
    eq([(gap["count"], gap["cause"]) for gap in audit("--repair")["gaps"]], [(lost, "missing_at_hub")])
    becomes_complete("--repair")
    fleet.read(100)
    fleet.drain()
    fleet.device.stop()
    fleet.cut()
    true(fleet.stored() < fleet.sent, "the second cut has lost no reading")
    true(audit("--repair")["state"] != "complete", "a guess")
    fleet.start_device()
    becomes_complete()


def hub_survives_a_start_with_a_wrong_date(env, _rng):
    fleet = Fleet(env)
    fleet.start_device()
    fleet.read(10)
    fleet.drain()
    fleet.device.stop()
    fleet.request("old")
    fleet.hub.stop()
    Path(env.dir, "ahead.cjs").write_text("const { now } = Date; Date.now = () => now() + 40 * 86400000;")
    fleet.start_hub(f"NODE_OPTIONS=--require={env.dir}/ahead.cjs")
    fleet.start_device()
    fleet.read(1)
    fleet.drain()
    true("date has advanced" in fleet.manage(), "no warning")
    true("hides expired ones" in fleet.manage("result old"), "a hidden request is called absent")
    fleet.install(('"10m"', '"0"'))
    fleet.cut()
    eq(fleet.stored(), 11)
    eq(fleet.next_job(), "old")


def generated_device_keeps_readings_after_one_push(env, _rng):
    """The first push sets intervals, and the second removes them. The device is not restarted for the change."""
    fleet = Fleet(env, folder="hub", device_folder="card/pump")
    conf = Path(env.dir, "acme/device.conf")
    generated = conf.read_text()
    fleet.start_device()
    intervals = generated.replace("batch: true", "batch: true, sync: 5s")
    intervals = intervals.replace("domain: device", "domain: device, sync_interval: 5s")
    for text in (intervals, generated):
        conf.write_text(text)
        fleet.frond("fleet push acme pump")
    fleet.hub.stop()
    sensor = mq(env, "sensor", "device-mqtt-port")
    mq(env, "display", "device-mqtt-port", clean=False).sub("level/#", 1).bye()
    for number in range(20):
        sensor.pub(f"level/{number}", "4.2", 1)
    fleet.card.cut(fleet.device.proc)
    fleet.start_hub()
    fleet.start_device()
    fleet.drain()
    eq(fleet.stored(), 20)
    eq(len(mq(env, "display", "device-mqtt-port", clean=False).msgs(20)), 20)


HUB_CASES = [
    generated_device_keeps_readings_after_one_push,
    hub_loses_readings_until_a_reload_turns_syncs_on,
    hub_keeps_a_backlog,
    hub_keeps_live_readings_that_share_syncs,
    hub_runs_a_request_once,
    hub_cancels_only_what_it_never_sends,
    hub_keeps_deletions,
    hub_survives_a_start_with_a_wrong_date,
    hub_works_again_after_a_tight_disk,
    hub_is_restored_on_a_smaller_disk,
    nats_server_hub_is_repaired_after_a_cut,
]
