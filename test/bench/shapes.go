package main

import "fmt"

// shape is what a backlog looks like, who drains it, and what the relay is to reach beside them.
type shape struct {
	name    string // of its table; -shapes chooses by it
	quick   bool   // part of a quick run
	rows    int
	perTxn  int  // rows of each transaction
	payload int  // bytes of each row; 0 is 300
	topics  int  // 0 is 1
	thin    bool // topics of one partition each, instead of 16
	socket  bool // read through PostgreSQL's Unix socket
	tls     bool // read through TLS
	held    bool // beside a transaction that has written to the table before, and stays open
	who     func(*lab) []contender
	goals   map[string]float64 // rows per second compared with others', at least
}

// shapes are all backlogs. The first contender of each is the relay that it is about.
var shapes = []shape{
	{name: "1 row per transaction, 300 B", quick: true, rows: 200_000, perTxn: 1, who: (*lab).everybody,
		goals: map[string]float64{nameReceive: 1.8, nameSlower: 0.9, nameBoth: 0.9}},
	{name: "1 row per transaction, 300 B, Unix socket", quick: true, rows: 200_000, perTxn: 1, socket: true, who: (*lab).readers,
		goals: map[string]float64{nameSlower: 0.9, nameBoth: 0.9}},
	{name: "1 row per transaction, 300 B, TLS", rows: 200_000, perTxn: 1, tls: true, who: (*lab).readers,
		goals: map[string]float64{nameSlower: 0.9, nameBoth: 0.9}},
	{name: "10 rows per transaction, 300 B", rows: 400_000, perTxn: 10, who: (*lab).everybody,
		goals: map[string]float64{nameSlower: 0.9, nameBoth: 0.9}},
	{name: "100 rows per transaction, 300 B", quick: true, rows: 500_000, perTxn: 100, who: (*lab).everybody,
		goals: map[string]float64{nameReceive: 0.85, nameSlower: 0.9, nameBoth: 0.9}},
	{name: "one transaction, 300 B", quick: true, rows: 500_000, perTxn: 500_000, who: (*lab).everybody,
		goals: map[string]float64{nameReceive: 0.95, nameSlower: 0.9, nameBoth: 0.9}},
	{name: "100 rows per transaction, 300 B, 50 topics", rows: 500_000, perTxn: 100, topics: 50, who: (*lab).everybody,
		goals: map[string]float64{nameSlower: 0.9, nameBoth: 0.9}},
	{name: "100 rows per transaction, 300 B, 1,000 topics of one partition", rows: 500_000, perTxn: 100, topics: 1000, thin: true, who: (*lab).relays},
	{name: "100 rows per transaction, 3 kB", rows: 100_000, perTxn: 100, payload: 3_000, who: (*lab).everybody,
		goals: map[string]float64{nameSlower: 0.9, nameBoth: 0.9}},
	{name: "10 rows per transaction, 100 kB", rows: 5_000, perTxn: 10, payload: 100_000, who: (*lab).everybody,
		goals: map[string]float64{nameSlower: 0.9, nameBoth: 0.9}},
	{name: "100 rows per transaction, 300 B, text and Avro", rows: 500_000, perTxn: 100, who: (*lab).formats,
		goals: map[string]float64{nameRelay: 0.95}},
	{name: "100 rows per transaction, 300 B, polled", rows: 1_000_000, perTxn: 100, who: (*lab).pollers,
		goals: map[string]float64{nameLeases: 3}},
	{name: "100 rows per transaction, 300 B, polled beside an old transaction", rows: 1_000_000, perTxn: 100, held: true, who: (*lab).pollers,
		goals: map[string]float64{nameLeases: 3}},
}

// chosen are the shapes that the options want, as large as they want them.
func (o options) chosen() []shape {
	var chosen []shape
	for _, s := range shapes {
		if o.quick {
			s.rows = min(s.rows, 100_000)
		}
		if o.rows > 0 {
			s.rows = min(s.rows, o.rows)
		}
		if o.backlogs && o.shapes.MatchString(s.name) && (s.quick || !o.quick) {
			chosen = append(chosen, s)
		}
	}
	return chosen
}

// kinds are the aggregate types, one for each topic.
func (s shape) kinds() []string {
	list := make([]string, max(s.topics, 1))
	for i := range list {
		list[i] = fmt.Sprintf("type-%02d", i)
	}
	return list
}
