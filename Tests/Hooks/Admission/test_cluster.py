"""Runs all tests of admission in one process, so that they share a cluster."""

import unittest

import argo_rollouts
import bare_pods
import holder_label
import leases
import marks
import namespace_policies
import opt_in
import other_webhooks
import outages
import private_images
import refused_pods
import registry_outages
import removals
import rights
import rollouts
import stopped_pods
import tenants
import uninstall
import workloads

WITHOUT_HOOKS = (uninstall.Finalizers,)
# The first needs a cluster without guarded Pods. The last leave many semaphores, which the webhook keeps reading.
WITH_THE_CHART = (
    uninstall.Check, bare_pods.Pods, workloads.Workloads, rollouts.Rollouts, rollouts.Releases, stopped_pods.Stopped,
    removals.Removals, opt_in.OptIn, argo_rollouts.ArgoRollouts,
    holder_label.LabelPolicy, outages.Outages, leases.Leases, leases.Variants, rights.Renewals, rights.Evictions,
    rights.QueuedJobs, rights.StolenToken, marks.Marks,
    private_images.PrivateImages, registry_outages.RegistryOutages, tenants.Tenants, rights.Tenants,
    namespace_policies.NamespacePolicies, refused_pods.RetriesWithLeases, other_webhooks.OtherWebhooks)
WITH_THE_OVERLAYS = (
    stopped_pods.StoppedWithRedis, holder_label.HolderLabel, outages.OutagesWithTheOverlays, other_webhooks.IstioWithRedis,
    refused_pods.RetriesWithRedis, refused_pods.RetriesWithEtcd)


def load_tests(loader, *_):
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, WITHOUT_HOOKS + WITH_THE_CHART + WITH_THE_OVERLAYS))
