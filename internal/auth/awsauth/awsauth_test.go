package awsauth

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
)

// fakeSource issues numbered credentials on a clock that the test moves.
type fakeSource struct {
	now      time.Time
	lifetime time.Duration // 0 for credentials without an expiry
	down     bool
	requests int
}

func (s *fakeSource) cache() *Cache {
	c := NewCache()
	c.now = func() time.Time { return s.now }
	c.load = func(context.Context, string) (Identity, error) {
		s.requests++
		if s.down {
			return Identity{}, errors.New("unavailable")
		}
		return Identity{credentials: aws.Credentials{AccessKeyID: strconv.Itoa(s.requests), CanExpire: s.lifetime > 0, Expires: s.now.Add(s.lifetime)}}, nil
	}
	return c
}

func TestTemporaryCredentialsOutliveAnOutage(t *testing.T) {
	t.Parallel()
	source := &fakeSource{lifetime: time.Hour}
	cache := source.cache()
	steps := []struct {
		minute   int
		down     bool
		key      string // "" for an error
		requests int
	}{
		{minute: 0, key: "1", requests: 1},
		{minute: 54, key: "1", requests: 1},
		{minute: 56, down: true, key: "1", requests: 2},
		{minute: 57, down: true, key: "1", requests: 2},
		{minute: 59, down: true, key: "1", requests: 3},
		{minute: 60, down: true, requests: 4},
		{minute: 61, key: "5", requests: 5},
		{minute: 117, key: "6", requests: 6},
	}
	for _, step := range steps {
		source.now, source.down = time.Unix(0, 0).Add(time.Duration(step.minute)*time.Minute), step.down
		identity, err := cache.Identity(t.Context(), "db")
		if key := identity.credentials.AccessKeyID; key != step.key || (err != nil) != (key == "") || source.requests != step.requests {
			t.Errorf("minute %d: key %q after %d requests (%v), want %q after %d", step.minute, key, source.requests, err, step.key, step.requests)
		}
	}
}

func TestConcurrentConnectionsShareOneRequest(t *testing.T) {
	t.Parallel()
	source := &fakeSource{now: time.Unix(0, 0), lifetime: time.Hour}
	cache := source.cache()
	var connections sync.WaitGroup
	for _, host := range []string{"db.id.eu-west-1.rds.amazonaws.com", "b-1.id.kafka.eu-west-1.amazonaws.com", "b-2.id.kafka.eu-west-1.amazonaws.com"} {
		connections.Go(func() {
			if _, err := cache.Identity(t.Context(), host); err != nil {
				t.Error(err)
			}
		})
	}
	connections.Wait()
	if source.requests != 1 {
		t.Errorf("%d requests, want 1", source.requests)
	}
}

func TestRegionOf(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{
		"shop.c9akciq32.eu-central-1.rds.amazonaws.com":            "eu-central-1",
		"my-db-1.cluster-c9akciq.us-gov-west-1.rds.amazonaws.com":  "us-gov-west-1",
		"shop.c9akciq32.rds.cn-north-1.amazonaws.com.cn":           "cn-north-1",
		"shop.c9akciq32.cn-north-1.rds.amazonaws.com.cn":           "cn-north-1",
		"boot-x1.c1.kafka-serverless.ap-southeast-2.amazonaws.com": "ap-southeast-2",
		"b-1.demo.abc123.c2.kafka.cn-north-1.amazonaws.com.cn":     "cn-north-1",
		"b-1.shop.abc123.c2.kafka.ap-southeast-2.amazonaws.com":    "ap-southeast-2",
		"db.abc123.eusc-de-east-1.rds.amazonaws.eu":                "eusc-de-east-1",
		"b-1.shop.abc123.c2.kafka.eusc-de-east-1.amazonaws.eu":     "eusc-de-east-1",
		"db.eu-west-1.example.com":                                 "",
	} {
		if got := regionOf(host); got != want {
			t.Errorf("%s: region %q, want %q", host, got, want)
		}
	}
}

func TestIsTransient(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]bool{
		context.DeadlineExceeded:                        true,
		&retry.MaxAttemptsError{Err: errors.New("503")}: true,
		errors.New("AccessDenied"):                      false,
		fs.ErrNotExist:                                  false,
	} {
		if got := IsTransient(fmt.Errorf("get AWS credentials: %w", err)); got != want {
			t.Errorf("%v: transient is %t", err, got)
		}
	}
}
