# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Runs ordinary asyncio code under Promtact's simulator: python3 -m promtact_asyncio PROGRAM

The program uses Node and run() as promtact_node describes them, but its handlers may be async,
and it may use sockets, timers, clocks, random numbers, files and thread pools. Node N has the
name "nodeN".
"""
from functools import partial

import promtact_node
from promtact_node import Call, Draw, Model, Node, Request

from .loop import serve

__all__ = ["Call", "Draw", "Model", "Node", "Request", "run"]

run = partial(promtact_node.run, serve=serve)
