"""``vmha image``: one module for each action."""
