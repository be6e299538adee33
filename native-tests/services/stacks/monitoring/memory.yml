# For nodes whose kernel can limit the memory of tasks.
version: "3.9"
services:
  prometheus:
    deploy: {resources: {limits: {memory: 256M}}}
  node-exporter:
    deploy: {resources: {limits: {memory: 64M}}}
