"""The implementation of scripts/hooks. It uses only the standard library, kubectl and helm."""
