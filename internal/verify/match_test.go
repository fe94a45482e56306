package verify

import (
	"testing"
)

// Such a record may hold any value, so it proves neither a delivery nor a difference.
func TestRecordWithAnIncomparableValueIsUndecidable(t *testing.T) {
	t.Parallel()
	var e event
	e.match = otherSchema
	v := judgeEvent(new(topic), &e)
	if got := verdictNames[v].result; got != Undecidable || v.delivered() {
		t.Errorf("the result is %s (delivered: %t), want %s", got, v.delivered(), Undecidable)
	}
}
