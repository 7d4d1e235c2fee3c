"""The log format of a worker and its child processes."""
import logging
import sys


def log_to_stdout() -> None:
    logging.basicConfig(stream=sys.stdout, format="%(asctime)s %(levelname)s %(message)s")
    logging.getLogger("sandstore_workers").setLevel(logging.INFO)
