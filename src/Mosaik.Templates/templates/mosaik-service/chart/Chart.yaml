apiVersion: v2
name: mosaik-service-1
description: The replicas of a Mosaik service, with their volumes, backup and monitoring.
version: 1.1.0
kubeVersion: ">=1.30.0-0"
