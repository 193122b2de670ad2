// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
import { Event, Node, Options } from "../index.cjs";

export { Node, Options, Request } from "../index.cjs";
/** Serves the simulator until it closes stdin. */
export function run(NodeClass: new (start: Event) => Node, options: Options): Promise<void>;
