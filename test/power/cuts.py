"""What must hold after power cuts on a real file system. Each case gets an environment and a seeded random."""

import base64
import json
import os
import shlex
import subprocess
import time
from pathlib import Path

from card import Card
from device import TIMEOUT, Device
from jskit import Js
from lib import eq, true
from mqttkit import mq

CUTS = max(1, round(6 * float(os.environ.get("FROND_SCALE") or 1)))
# The time that a sync gets once it is due.
SYNC_SECONDS = 3


def cut_between_files(device, rng):
    for path in device.card.files():
        if rng.random() < 0.4:
            device.card.flush(path)
    device.cut()


def control_loses_unsynced_readings(env, _rng):
    """If this fails, a cut loses nothing here, and the other cases prove nothing."""
    device = Device(env, "2m")
    device.boot(online=False)
    device.read(20)
    device.cut()
    device.boot(online=True)
    true(len(device.delivered()) < 20, "a cut has lost no unsynced reading")


def sync_always_loses_no_reading(env, rng):
    device = Device(env, "always")
    for _ in range(CUTS):
        device.boot(online=rng.random() < 0.5)
        device.read(rng.randint(1, 60))
        cut_between_files(device, rng)
    device.boot(online=True)
    eq(sorted(set(device.delivered())), list(range(device.acknowledged)))
    eq(device.linkz()["unclean_stops"], CUTS)
    device.server.stop()
    device.card.cut()
    device.boot(online=True)
    eq(device.linkz()["unclean_stops"], CUTS, "after a stop in order:")


def short_trips_lose_only_the_last_interval(env, rng):
    device, safe = Device(env, "5s"), set()
    for _ in range(2):
        device.boot(online=False)
        seconds = rng.randint(10, 14)
        safe |= set(range(device.acknowledged, device.acknowledged + seconds - 5 - SYNC_SECONDS))
        for _ in range(seconds):
            device.read()
            time.sleep(1)
        device.cut()
    device.boot(online=True)
    eq(safe - set(device.delivered()), set(), "missing:")


def delivered_backlog_is_not_repeated(env, rng):
    device = Device(env, "always")
    for device.sync in ("auto", "always", "2m"):
        device.boot(online=False)
        device.read(rng.randint(100, 200))
        device.server.stop()
        device.boot(online=True)
        device.delivered()
        time.sleep(SYNC_SECONDS)
        device.cut()
    device.boot(online=True)
    eq(device.delivered(), list(range(device.acknowledged)))


def sessions_get_all_new_messages(env, rng):
    device = Device(env, "2m")
    device.boot(online=False)
    for cut in range(CUTS):
        mq(env, f"valve{cut}", clean=False).sub("valve", 1).bye()
        cut_between_files(device, rng)
        device.boot(online=False)
        eq(Js(env).state("$MQTT_msgs")["consumer_count"], cut + 1)
        sent = [f"{cut} {n}" for n in range(rng.randint(1, 30))]
        for text in sent:
            device.sensor.pub("valve", text, 1)
        for number in range(cut + 1):
            valve, received = mq(env, f"valve{number}", clean=False), []
            while sent[-1] not in received:
                received.append(valve.msg(TIMEOUT).text)
            eq(received[-len(sent) :], sent)
            valve.bye()


def consumers_get_all_new_messages(env, rng):
    device = Device(env, "2m")
    device.boot(online=False)
    Js(env).stream(retention="interest")
    for cut in range(CUTS):
        Js(env).consumer(f"C{cut}", deliver_policy=rng.choice(["new", "all"]))
        cut_between_files(device, rng)
        device.boot(online=False)
        client, sent = Js(env), [f"{cut} {n}".encode() for n in range(rng.randint(1, 30))]
        client.many([("s.x", data) for data in sent])
        for name in (f"C{number}" for number in range(cut + 1)):
            received = [message for message in client.fetch(999, name, no_wait=True) if message.data]
            eq([message.data for message in received if message.data in sent], sent, name)
            for message in received:
                client.ack2(message)


def large_stream_keeps_what_was_synced(env, rng):
    """The program checks its index against the messages at each start."""
    program = Path(__file__).resolve().parents[2] / "dist/test/unit/jetstream/store/power-program.js"
    card, kept, gone, checkpoints = Card(env), set(), set(), 0
    for cut in range(CUTS + 1):
        log = Path(env.dir, f"events{cut}")
        with open(log, "wb") as output:
            process = subprocess.Popen(["node", program, card.path, str(rng.randrange(1 << 30))], stdout=output)
        try:
            wait_for_syncs(env, process, log, rng.randint(15, 60))
            for path in card.files():
                if rng.random() < 0.1:
                    card.flush(path)
            card.cut(process)
        finally:
            process.kill()
        checkpoints += any(path.name == "index" for path in card.files())
        removing = set()
        for event, seqs in map(json.loads, log.read_text().splitlines()):
            if event == "found":
                eq((kept - set(seqs), gone & set(seqs)), (set(), set()), "lost, and back again:")
            elif event == "removing":
                removing.update(seqs)
            else:
                kept.update(seqs)
                gone |= removing
        kept -= removing
    true(checkpoints > 0, "no cut has left a checkpoint")


def wait_for_syncs(env, process, log, count):
    env.wait("the syncs", lambda: process.poll() is not None or log.read_text().count("synced") >= count, 120)
    eq(process.poll(), None, "the program's exit code:")


def frond(env, card, words):
    command = shlex.split(env.sut_cmd.replace("frond-server.js", "frond.js") + " " + words)
    variables = {"PATH": os.environ["PATH"], "HOME": str(card.path)}
    result = subprocess.run(command, capture_output=True, text=True, cwd=card.path, env=variables)
    eq(result.returncode, 0, f"{words}: {result.stderr}")
    return result.stdout


def cut_changes_no_file(card, cause, *processes):
    before = {path: path.read_bytes() for path in card.files()}
    card.cut(*processes)
    after = {path: path.read_bytes() for path in card.files()}
    eq([path.name for path in before | after if before.get(path) != after.get(path)], [], f"after {cause}:")


def reported_files_survive(env, _rng):
    card = Card(env)
    for words in (
        "context add depot --select",
        "context add yard",
        "context rm yard -f",
        "auth operator add O",
        "auth account add A",
        "auth user add van A --credential van.creds",
        "auth user rm van A -f",
    ):
        frond(env, card, words)
        cut_changes_no_file(card, words)
    operator, account, system = (next(card.path.rglob(f"{name}.jwt")) for name in ("O", "A", "SYSTEM"))
    preload = ", ".join(f'{subject_of(path)}: "{path.read_text()}"' for path in (account, system))
    resolver = 'resolver { type: full, dir: "{d}/card/new/accounts" }'
    server = env.sut(f'listen: 127.0.0.1:{{p:c}}\noperator: "{operator}"\n{resolver}\nresolver_preload {{ {preload} }}')
    cut_changes_no_file(card, "storing accounts", server.proc)
    eq(len(list(card.path.glob("new/accounts/*.jwt"))), 2)


def subject_of(path):
    return json.loads(base64.urlsafe_b64decode(path.read_text().split(".")[1] + "=="))["sub"]


CASES = [
    control_loses_unsynced_readings,
    sync_always_loses_no_reading,
    short_trips_lose_only_the_last_interval,
    delivered_backlog_is_not_repeated,
    sessions_get_all_new_messages,
    consumers_get_all_new_messages,
    large_stream_keeps_what_was_synced,
    reported_files_survive,
]
