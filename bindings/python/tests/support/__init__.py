"""What the tests share."""

# In seconds: how long a test waits for what must happen.
PATIENCE = 60

# Longer than any test may take, so that no expiry can stand in for a release.
TTL = 600

# For a host that stops at any moment: a request may take long.
OPTIONS = {"ttl": TTL, "node_limit": PATIENCE, "min_validity": 10}
