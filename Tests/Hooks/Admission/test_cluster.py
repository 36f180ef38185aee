"""Runs all end-to-end tests in one process, so that they share a cluster."""

import unittest

import bare_pods
import holder_label
import leases
import namespace_policies
import other_webhooks
import outages
import private_images
import refused_pods
import rollouts
import stopped_pods
import tenants
import uninstall
import workloads

# Uninstall is first, because it needs a cluster without guarded Pods.
# Those from OtherWebhooks on use the chart, which replaces the overlays.
CASES = (uninstall.Uninstall, stopped_pods.OrphanedClaims, bare_pods.Pods, workloads.Workloads, stopped_pods.Stopped,
         other_webhooks.IstioWithOverlays, rollouts.Rollouts, leases.Leases, refused_pods.RefusedPods,
         refused_pods.RefusedPodsOnEtcd, holder_label.HolderLabel, outages.Outages, other_webhooks.OtherWebhooks,
         rollouts.Releases, namespace_policies.NamespacePolicies, refused_pods.RetriesWithTheChart,
         tenants.Tenants, private_images.PrivateImages)


def load_tests(loader, *_):
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, CASES))
