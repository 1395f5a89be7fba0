"""How amounts, times and keys are printed and read. It imports nothing else of vmha."""
