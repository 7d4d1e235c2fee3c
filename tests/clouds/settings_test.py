"""The parts of the simulated clouds that need no Docker: settings, the command line and the gateway's link model."""
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "scripts/deploy/clouds/gateway")]
import link_state
from clouds_tool import faults, settings
from link_state import Condition, Fault


def read(env_file="", **environment):
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, ".env")
        path.write_bytes(env_file.encode())
        return settings.read(environment, path)


class Settings(unittest.TestCase):
    def test_every_setting_has_a_valid_default(self):
        self.assertCountEqual(read(), settings.RULES)
        settings.validate(read())

    def test_the_environment_overrides_the_file_and_empty_means_default(self):
        values = read("RAFT_HEARTBEAT_MS=20\nAZURE_LATENCY_MS=80\nCROSS_CLOUD_LATENCY_MS=\n", RAFT_HEARTBEAT_MS="30")
        self.assertEqual([values[name] for name in ("RAFT_HEARTBEAT_MS", "AZURE_LATENCY_MS", "CROSS_CLOUD_LATENCY_MS")],
                         ["30", "80", "50"])

    def test_the_file_may_have_quotes_comments_crlf_and_a_byte_order_mark(self):
        for text in ('AZURE_LATENCY_MS="80"', "export AZURE_LATENCY_MS='80'\n", "AZURE_LATENCY_MS=80  # far\n",
                     "\ufeffAZURE_LATENCY_MS=80\r\nSIM_PREFIX=\r\n", "SIM_PREFIX=\nAZURE_LATENCY_MS=80\n#SIM_PREFIX=x"):
            self.assertEqual(read(text), read(AZURE_LATENCY_MS="80"), text)

    def test_an_invalid_value_is_named_with_what_was_expected(self):
        for name, value, expected in (
                ("CROSS_CLOUD_LATENCY_MS", "50ms", "a number from 0 to 10000"), ("AZURE_LATENCY_MS", "-1", "a number"),
                ("CROSS_CLOUD_JITTER_MS", "nan", "a number"), ("CROSS_CLOUD_LOSS_PERCENT", "101", "percent"),
                ("CROSS_CLOUD_BANDWIDTH_MBIT", "0.001", "0 for no limit"), ("RAFT_HEARTBEAT_MS", "7.5", "whole number"),
                ("SIM_SUBNET", "8.8", "private IPv4"), ("SIM_SUBNET", "10.1.0.0/16", "first two bytes"),
                ("SIM_DELAY_METHOD", "tc", "auto, netem or nfqueue"), ("SIM_S3_PORT", "70000", "65535"),
                ("WORKER_MEMORY", "512", "such as 512M"), ("RAFT_HEARTBEAT_MS", "300", "at least 5 times"),
                ("CROSS_CLOUD_LATENCY_MS", "600", "two round trips"), ("CROSS_CLOUD_JITTER_MS", "51", "not exceed"),
                ("SIM_S3_PORT", "9101", "must differ")):
            with self.subTest(name=name, value=value), self.assertRaises(settings.SettingsError) as caught:
                settings.validate(read(**{name: value}))
            self.assertIn(f"{name}={value}", str(caught.exception))
            self.assertIn(expected, str(caught.exception))

    def test_an_invalid_secret_is_not_printed(self):
        with self.assertRaisesRegex(settings.SettingsError, r"^S3_SECRET_KEY=\.\.\.: expected"):
            settings.validate(read(S3_SECRET_KEY="short"))


class CommandLine(unittest.TestCase):
    def assert_refused(self, command, *sentences):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}
        done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 2, done.stderr)
        for sentence in sentences:
            self.assertIn(sentence, done.stderr)

    def test_sim_up_reports_all_invalid_settings(self):
        self.assert_refused(["make", "sim-up", "CROSS_CLOUD_LATENCY_MS=far", "RAFT_HEARTBEAT_MS=0"],
                            "CROSS_CLOUD_LATENCY_MS=far: expected", "RAFT_HEARTBEAT_MS=0: expected")

    def test_invalid_faults_are_refused(self):
        self.assert_refused(["scripts/clouds", "cut", "ibm"], "invalid choice", "azure")
        self.assert_refused(["scripts/clouds", "cut", "aws", "--for=0"], "expected a duration")
        self.assert_refused(["scripts/clouds", "slow", "aws", "--loss-percent=200"], "from 0 to 100")


class Links(unittest.TestCase):
    def latencies(self, **environment):
        return {link: condition.latency_ms for link, condition in link_state.configured(environment).items()}

    def test_azure_has_its_own_latency_only_if_it_is_set(self):
        self.assertEqual(set(self.latencies(CROSS_CLOUD_LATENCY_MS="50", AZURE_LATENCY_MS="").values()), {50})
        self.assertEqual(self.latencies(CROSS_CLOUD_LATENCY_MS="50", AZURE_LATENCY_MS="0"),
                         {"aws>gcp": 50, "gcp>aws": 50, "aws>azure": 0, "azure>aws": 0, "gcp>azure": 0, "azure>gcp": 0})

    def test_a_link_between_two_faulty_clouds_has_both_faults(self):
        conditions = link_state.effective(link_state.configured({"CROSS_CLOUD_LATENCY_MS": "50"}), [
            Fault(faults.links_of("aws"), Condition(latency_ms=100, loss_percent=50, bandwidth_mbit=10)),
            Fault(faults.links_of("gcp"), Condition(latency_ms=20, loss_percent=50))])
        self.assertEqual(conditions["gcp>aws"], Condition(latency_ms=170, loss_percent=75, bandwidth_mbit=10))
        self.assertEqual(conditions["azure>gcp"], Condition(latency_ms=70, loss_percent=50))

    def test_a_one_way_cut_leaves_the_other_direction(self):
        for direction, expected in (("in", {"aws>gcp", "azure>gcp"}), ("out", {"gcp>aws", "gcp>azure"})):
            cut = Fault(faults.links_of("gcp", direction), Condition(cut=True))
            conditions = link_state.effective(link_state.configured({}), [cut])
            self.assertEqual({link for link, condition in conditions.items() if condition.cut}, expected)


if __name__ == "__main__":
    unittest.main()
