"""The implementation of scripts/deploy/hooks. It uses only the standard library, kubectl and helm."""
