"""Reads the code that the documents print."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[4]


def snippets(page):
    text = (ROOT / page).read_text(encoding="utf-8")
    found = re.findall(r"^```python\n(.*?)^```", text, re.DOTALL | re.MULTILINE)
    assert found, f"{page} has no Python"
    return found
