package command

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/mattn/go-isatty"
)

// answerTimeout limits the question of a resend. The previewed rows are sent from the same snapshot, so its transaction
// stays open meanwhile. That holds back vacuum on every table, and a migration that waits for it blocks the writers.
const answerTimeout = time.Minute

const resendQuestion = "Without an answer within a minute, nothing is sent.\nResend them? (yes/no) "

var (
	errUnconfirmed = errors.New("nothing was sent; answer yes, or add -resend.confirm")
	errUnanswered  = errors.New("nothing was sent, because there was no answer within a minute, and the open transaction holds back vacuum; " +
		"run the command again and answer yes, or add -resend.confirm")
)

// askTerminal returns nil if there is a terminal, and its user confirms the resend.
func askTerminal(ctx context.Context) error {
	if !isatty.IsTerminal(os.Stdin.Fd()) {
		return errUnconfirmed
	}
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0) // unlike the standard input, it can be closed while it is read
	if err != nil {
		return errUnconfirmed
	}
	defer tty.Close() //nolint:errcheck // only the answer matters
	return ask(ctx, tty)
}

// ask returns nil if the answer is yes. It does not wait for its read to end, because closing a terminal
// does not interrupt a read on every system.
func ask(ctx context.Context, terminal io.ReadWriter) error {
	confirmed := make(chan bool, 1)
	go func() {
		fmt.Fprint(terminal, resendQuestion)
		answer, err := bufio.NewReader(terminal).ReadString('\n')
		confirmed <- err == nil && strings.EqualFold(strings.TrimSpace(answer), "yes")
	}()
	select {
	case yes := <-confirmed:
		if yes {
			return nil
		}
	case <-time.After(answerTimeout):
		return errUnanswered
	case <-ctx.Done():
	}
	return errUnconfirmed
}
