"""Shared code of the end-to-end suites. It requires only the standard library."""

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# The binary under test.
SYMBOLON = Path(os.environ.get("SYMBOLON", ROOT / "target/debug/symbolon")).absolute()
PATIENCE_S = 60


def newest_binary() -> Path:
    """The binary that the variable SYMBOLON names, or else the one that was built last, in any profile."""
    built = [] if "SYMBOLON" in os.environ else [path for path in ROOT.glob("target/*/symbolon") if path.is_file()]
    return max(built, key=lambda path: path.stat().st_mtime, default=SYMBOLON)
