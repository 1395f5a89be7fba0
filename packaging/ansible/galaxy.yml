# packaging/build-collection adds the version and the licence's text.
namespace: vmha
name: cluster
description: Set up a vmha cluster, and manage its settings and guests
readme: README.md
authors: [The vmha developers]
license: [Apache-2.0]
tags: [infrastructure, linux]
