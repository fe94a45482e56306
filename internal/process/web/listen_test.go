package web

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"
)

func TestStartupLineSaysHowToOpenALoopbackPort(t *testing.T) {
	t.Parallel()
	for served, hint := range map[string]string{"127.0.0.1:9290": ":9290", "[::1]:8080": ":8080", "[::]:9290": "", "192.0.2.1:9290": ""} {
		var line strings.Builder
		log := zerolog.New(&line)
		DescribeListener(log.Info(), served).Send()
		_, advice, found := strings.Cut(line.String(), "web.listen-address")
		if found != (hint != "") || !strings.Contains(advice, hint) || !strings.Contains(line.String(), `"listen":"`+served) {
			t.Errorf("%s: got %s", served, &line)
		}
	}
}
