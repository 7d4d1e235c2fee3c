"""Holds one fault while light clients work, for `scripts/chaos --hold` and bench/faults (docs/design/testing.md).

`runner` gives each `scenario` its own process and namespaces. There a `system` runs on a `network` and on `disks`
behind a `balancer`, the `load` uses its `stores`, one of the `faults` is held, and `verdict` judges the `result`."""
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests" / folder) for folder in ("cluster", "s3")]
