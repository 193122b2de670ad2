// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

// Package store is the code under test: one file for each key.
package store

import "os"

func sync(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return file.Sync()
}

// Put returns once the value is durable.
func Put(dir, key, value string) error {
	err := os.WriteFile(dir+"/new", []byte(value), 0o644)
	if err == nil {
		err = sync(dir + "/new") // delete this line to see a failure
	}
	if err == nil {
		err = os.Rename(dir+"/new", dir+"/"+key)
	}
	if err == nil {
		err = sync(dir)
	}
	return err
}
