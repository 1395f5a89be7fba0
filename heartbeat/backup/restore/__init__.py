"""Restores in place."""
