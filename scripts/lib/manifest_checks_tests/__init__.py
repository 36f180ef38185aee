"""Tests that the manifest checks detect a violation of each rule. `make manifests` runs them."""
