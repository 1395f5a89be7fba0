"""How amounts and times are printed and read. It imports nothing else of vmha."""
