apiVersion: v2
name: dashboard
description: An application with two side containers, a ConfigMap with a checksum, a moving tag and a disk.
version: 1.0.0
