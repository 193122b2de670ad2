// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

package store

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestPowerCut(t *testing.T) {
	if dir := os.Getenv("PROMTACT_DATA"); dir != "" { // after each crash
		lines, _ := os.ReadFile(os.Getenv("PROMTACT_ACKED"))
		acked := strings.Count(string(lines), "\n")
		found, err := os.ReadFile(dir + "/count")
		if string(found) != fmt.Sprint(acked) && string(found) != fmt.Sprint(acked+1) {
			t.Fatalf("found %q after %d puts (error: %v)", found, acked, err)
		}
		return
	}
	dir := t.TempDir()
	os.WriteFile(dir+"/count", []byte("0"), 0o644) // the fixture needs no sync
	os.WriteFile(os.Getenv("PROMTACT_READY"), []byte(dir), 0)
	for count := 1; count <= 3; count++ {
		if err := Put(dir, "count", fmt.Sprint(count)); err != nil {
			t.Fatal(err)
		}
		os.WriteFile(os.Getenv("PROMTACT_ACK"), []byte(fmt.Sprintln(count)), 0)
	}
}
