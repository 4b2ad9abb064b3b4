// Makes tests/fuzz/seeds/bolt/small.bolt, which test_bolt.c reads, with the real Bolt library:
// Debian's golang-go and golang-github-coreos-bbolt-dev.
//
//	GO111MODULE=off GOPATH=/usr/share/gocode go run make_bolt.go FILE
package main

import (
	"fmt"
	"os"
	"strings"

	bolt "go.etcd.io/bbolt"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	db := must(bolt.Open(os.Args[1], 0o644, &bolt.Options{PageSize: 512}))
	put := func(tx *bolt.Tx, table, key, value string) {
		must(0, must(tx.CreateBucketIfNotExists([]byte(table))).Put([]byte(key), []byte(value)))
	}
	var size int64
	must(0, db.Update(func(tx *bolt.Tx) error {
		for i := 0; i < 200; i++ { // a tree of three levels
			put(tx, "bucketsv1", fmt.Sprintf("%016x", i), fmt.Sprint("bucket ", i))
		}
		must(tx.Bucket([]byte("bucketsv1")).CreateBucket([]byte("inner")))
		put(tx, "authorizationsv1", "SECRET", "SECRET") // inside the page of the tables
		put(tx, "userspasswordv1", "SECRET", strings.Repeat("SECRET", 50))
		put(tx, "v1_tsm1_metadata", "meta.db", strings.Repeat("m", 2000)) // several pages
		put(tx, "dbrpv1", "key", "old")
		return nil
	}))
	must(0, db.Update(func(tx *bolt.Tx) error {
		put(tx, "dbrpv1", "key", "new")
		return nil
	}))
	must(0, db.View(func(tx *bolt.Tx) error { size = tx.Size(); return nil }))
	must(0, db.Close())
	must(0, os.Truncate(os.Args[1], size))
}
