apiVersion: v2
name: application
description: Has the shapes of public charts, and knows nothing of the hooks.
version: 1.0.0
