"""Tests the two runners, with cases that fail on purpose, and their ports: `python3 test/conformance/selftest.py`."""

import os
import shlex
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path
from unittest import mock

import lib
import runner

CONFORMANCE = Path(__file__).resolve().parent
REPORTS = CONFORMANCE.parent / "reports"

# Runs one statement per attempt, and passes once it has run all of them.
CASE = """
import socket, lib, rep, jsedge
from pathlib import Path

def test_sample(env, *_):
    log = Path(__file__).with_name("attempts")
    attempt = len(log.read_text())
    log.write_text("x" * (attempt + 1))
    for statement in {statements!r}[attempt:attempt + 1]:
        exec(statement, globals() | locals())

if __name__ == "__main__":
    rep.main(test_sample)
"""
LATE = "lib.timely(False, 'too late')"
REPEATED = "lib.eq(['m1', 'm1'], ['m1'])"


def python(source):
    return shlex.join([sys.executable, "-c", source])


class RetryRules:
    """The tests that both runners must pass."""

    def run_case(self, *statements, server="true"):
        """Returns the runner's exit code and the number of attempts. Its output is in self.lines."""
        with tempfile.TemporaryDirectory() as folder:
            case, attempts = Path(folder, "test_case.py"), Path(folder, "attempts")
            case.write_text(CASE.format(statements=statements))
            attempts.touch()
            run = subprocess.run(
                [sys.executable, self.runner, "--sut", server, "--ref", "true", "--retry", case],
                env=os.environ | {"PYTHONPATH": f"{CONFORMANCE}{os.pathsep}{REPORTS}", "PYTHONDONTWRITEBYTECODE": "1"},
                stdout=subprocess.PIPE,
                text=True,
            )
            self.lines = run.stdout.splitlines()
            return run.returncode, len(attempts.read_text())

    def test_a_passing_case_runs_once(self):
        self.assertEqual(self.run_case(), (0, 1))
        self.assertEqual(self.lines[-1], "1 passed, 0 failed, 0 skipped, 0 retried")

    def test_a_repeated_message_fails_at_once(self):
        self.assertEqual(self.run_case(REPEATED), (1, 1))
        self.assertRegex(self.lines[0], r"^FAIL test_case.*got \['m1', 'm1'\]")

    def test_a_message_that_never_arrives_fails_at_once(self):
        silent = "server = lib.Listener(); env.raw(server.port).next(0.01)"
        self.assertEqual(self.run_case(silent), (1, 1))
        self.assertIn("timeout", self.lines[0])
        self.assertEqual(self.run_case("env.wait('all stored', lambda: False, 0.01)"), (1, 1))

    def test_a_timing_failure_is_retried_and_named_with_its_error(self):
        self.assertEqual(self.run_case(LATE), (0, 2))
        self.assertRegex(self.lines[0], r"^RETRY test_case.*too late$")
        self.assertEqual(self.lines[-1], "1 passed, 0 failed, 0 skipped, 1 retried")

    def test_the_third_timing_failure_is_final(self):
        self.assertEqual(self.run_case(LATE, LATE, LATE), (1, 3))

    def test_a_repeated_message_during_a_retry_is_final(self):
        self.assertEqual(self.run_case(LATE, REPEATED), (1, 2))

    def test_a_timing_failure_in_one_variant_does_not_hide_a_loss_in_another(self):
        variants = "jsedge.at_once(lambda _, kind: getattr(lib, kind)(False, kind), 'timely', {!r})(env, None)"
        self.assertEqual(self.run_case(variants.format("true")), (1, 1))
        self.assertEqual(self.run_case(variants.format("timely")), (0, 2))

    def test_a_port_in_use_is_retried_but_a_crash_is_not(self):
        self.assertEqual(self.run_case("env.sut('')", server=python("exit('address already in use')")), (0, 2))
        self.assertEqual(self.run_case("env.sut('')", server=python("exit('TypeError')")), (1, 1))
        self.assertEqual(self.run_case("env.listener('hub'); env.listener('hub')"), (0, 2))


class ConformanceRunner(RetryRules, unittest.TestCase):
    runner = CONFORMANCE / "run.py"


class ScenarioRunner(RetryRules, unittest.TestCase):
    runner = REPORTS / "run.py"

    def test_a_skip_is_counted_and_named_with_its_reason(self):
        self.assertEqual(self.run_case("rep.skip('no namespaces')"), (0, 1))
        self.assertEqual(self.lines, ["skip test_case: no namespaces", "0 passed, 0 failed, 1 skipped, 0 retried"])

    def test_a_line_scenario_is_skipped_where_network_namespaces_are_unavailable(self):
        without_unshare = "import os, packet_line; os.environ['PATH'] = ''; packet_line.enter_own_network()"
        self.assertEqual(self.run_case(without_unshare), (0, 1))
        self.assertRegex(self.lines[0], "^skip test_case: a network namespace .* is not available")

    def test_a_script_that_dies_without_output_fails(self):
        self.assertEqual(self.run_case("import os; os._exit(3)"), (1, 1))


class Jobs(unittest.TestCase):
    def assert_concurrency(self, expected, is_idle):
        together, running, counts = threading.Barrier(expected), [], []

        def case():
            running.append(None)
            together.wait(20)
            time.sleep(0.05)
            counts.append(len(running))
            running.pop()

        with mock.patch("runner.Cores.were_idle", return_value=is_idle):
            errors = [error for _, error, _ in runner.attempt_all([runner.Case("case", case)] * 6, 2, extra_jobs=1)]
        self.assertEqual((errors, max(counts)), ([None] * 6, expected))

    def test_busy_cores_get_no_extra_case(self):
        self.assert_concurrency(2, is_idle=False)

    def test_idle_cores_get_extra_cases_up_to_the_limit(self):
        self.assert_concurrency(3, is_idle=True)


class Ports(unittest.TestCase):
    def env(self):
        env = lib.Env("true", "true")
        self.addCleanup(env.close)
        return env

    def test_a_port_that_is_reserved_or_in_use_is_not_given_to_another_case(self):
        first, second = self.env(), self.env()
        reserved = first.port("not listened on yet")
        in_use = first.listener().port
        with mock.patch("random.randrange", side_effect=[reserved, in_use, *range(11000, 11100)]):
            self.assertNotIn(second.port("hub"), (reserved, in_use))

    def test_a_port_can_be_listened_on_while_a_starting_program_holds_copies_of_all_sockets(self):
        bind = socket.socket.bind

        def bind_and_copy(sock, address):
            bind(sock, address)
            self.addCleanup(sock.dup().close)

        env = self.env()
        with mock.patch("socket.socket.bind", bind_and_copy):
            port = env.port("hub")
        self.assertEqual(env.listener("hub").port, port)


if __name__ == "__main__":
    unittest.main()
