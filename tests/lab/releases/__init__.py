"""What the released commits offered and stored, and how a release is published."""
