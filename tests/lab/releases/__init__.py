"""What the released commits offered and stored, and how it is recorded."""
