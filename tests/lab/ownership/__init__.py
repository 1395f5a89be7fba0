"""The protocol by which two sites own a guest: its model, and the model's replay."""
