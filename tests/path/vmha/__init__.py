"""The checkout as a regular package: an installed vmha would hide a namespace."""
