package kafka

import (
	"time"

	"github.com/IBM/sarama"
)

// A broker that is cut off from the controller keeps serving its last metadata and may still name
// itself leader. While sending fails, metadata therefore comes from each broker in turn, and leader
// epochs tell which response is newer.

// rotationInterval limits how often the metadata connection is replaced.
const rotationInterval = 2 * time.Second

// rotation chooses the broker for the next metadata request.
type rotation struct {
	due       bool
	notBefore time.Time
	next      int // index in Producer.nodes
}

// distrustMetadata sends the next metadata request to another broker. It returns false, and does
// nothing, if that was done a moment ago.
func (s *session) distrustMetadata(now time.Time) bool {
	if now.Before(s.rotation.notBefore) {
		return false
	}
	s.rotation.due, s.rotation.notBefore = true, now.Add(rotationInterval)
	return true
}

// metadataBroker returns the address to try first, or "" to keep the present connection.
// No control request may be in flight.
func (s *session) metadataBroker(now time.Time) string {
	if !s.rotation.due {
		return ""
	}
	s.rotation.due = false
	for range s.nodes {
		s.rotation.next = (s.rotation.next + 1) % len(s.nodes)
		n := s.nodes[s.rotation.next]
		inUse := s.control.conn != nil && s.control.conn.addr == n.addr
		unresponsive := n.overdue(now) || n.attempts > 0 && now.Sub(n.notBefore) < patience
		if n.listed && !inUse && !unresponsive {
			return n.addr
		}
	}
	return ""
}

// acceptLeaderEpoch reports whether the metadata is at least as new as what is known, and if so
// records its epoch. Epochs restart when a topic is recreated, so they are compared only under one
// topic ID. They also go back when a cluster is restored, so a partition that keeps failing accepts any.
func (p *partition) acceptLeaderEpoch(topicID sarama.Uuid, epoch int32) bool {
	sameTopic := topicID == p.topicID && topicID != sarama.Uuid{}
	if sameTopic && epoch >= 0 && epoch < p.leaderEpoch && p.leader != nil && p.attempts < stubborn {
		return false
	}
	p.topicID, p.leaderEpoch = topicID, epoch
	return true
}
