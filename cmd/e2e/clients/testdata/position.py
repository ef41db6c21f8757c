"""The next offset of a relay without a group; see relay_test.go."""

import os
from pathlib import Path

FILE = Path(os.environ["REPRISE_DIR"], "position")


def load():
    return int(FILE.read_text()) if FILE.exists() else 0


def save(offset):
    new = FILE.with_suffix(".new")
    new.write_text(str(offset))
    new.replace(FILE)
