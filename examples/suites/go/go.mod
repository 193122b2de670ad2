// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

module example.com/store

go 1.19
