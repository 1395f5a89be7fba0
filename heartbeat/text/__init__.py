"""How amounts are printed, the same in every message. It imports nothing of vmha."""
