// Payments with a key in X-Request-Id. /wrong looks for the key and then writes, /right lets a unique index decide.
package main

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"

	_ "github.com/lib/pq"
)

func main() {
	db, err := sql.Open("postgres", os.Getenv("DATABASE_URL")+"?sslmode=disable")
	if err != nil {
		log.Fatal(err)
	}
	route := func(path, insert, find string) {
		http.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			var payment struct{ Cents int }
			if json.NewDecoder(r.Body).Decode(&payment) != nil {
				w.WriteHeader(400)
				return
			}
			key := r.Header.Get("X-Request-Id")
			var id, cents int
			err := db.QueryRowContext(r.Context(), find, key).Scan(&id, &cents)
			if err == sql.ErrNoRows {
				err = db.QueryRowContext(r.Context(), insert, key, payment.Cents).Scan(&id, &cents)
			}
			if err != nil {
				w.WriteHeader(503)
			} else if cents != payment.Cents {
				w.WriteHeader(422)
			} else {
				w.WriteHeader(201)
				fmt.Fprintf(w, `{"id":%d}`, id)
			}
		})
	}
	route("/wrong", "insert into orders (ref, cents) values ($1, $2) returning id, cents",
		"select id, cents from orders where ref = $1")
	route("/right", "insert into unique_orders (ref, cents) values ($1, $2) returning id, cents",
		"select id, cents from unique_orders where ref = $1")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	log.Fatal(http.Serve(listener, nil))
}
