"""Generates the reference of commands, options and metrics."""
