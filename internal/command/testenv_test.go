package command

import _ "github.com/outbox-relay/outbox-relay/test/harness/testenv" // the PG variables change how a connection string is parsed
