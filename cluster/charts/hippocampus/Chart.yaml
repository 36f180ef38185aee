apiVersion: v2
name: hippocampus
description: Admission webhooks that run at most one Pod, or N Pods, per key.
type: application
# Placeholders. A release sets both from the file VERSION when it packages the chart.
version: 0.0.0
appVersion: dev
kubeVersion: ">=1.30.0-0"
