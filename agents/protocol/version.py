"""The one place of vmha's version; setup.py, spec and debian read it as text."""

VERSION = "1.0.0"
