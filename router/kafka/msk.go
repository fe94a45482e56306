package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/IBM/sarama"
	"github.com/aws/aws-msk-iam-sasl-signer-go/signer"

	"github.com/outbox-relay/outbox-relay/internal/auth/awsauth"
)

// mechanismMSK is IAM authentication for Amazon MSK: OAUTHBEARER with a signed URL as token.
const mechanismMSK = awsauth.MSKMechanism

// optionIAMPolicy is what to change after a denial, where other clusters have an ACL.
const optionIAMPolicy = "IAM policy"

// errThrottled replaces the SASL_AUTHENTICATION_FAILED with which a broker limits the rate of new connections.
var errThrottled = errors.New("the broker is limiting the rate of new connections (Too many connects)")

// isThrottled looks at the broker's message, because the error code is that of wrong credentials.
func isThrottled(err error) bool {
	return errors.Is(err, sarama.ErrSASLAuthenticationFailed) && strings.Contains(strings.ToLower(err.Error()), "too many connect")
}

// mskTokens signs a token for each authentication, which needs no request while the
// credentials are cached.
type mskTokens struct {
	credentials *awsauth.Cache
	addr        string
	life        context.Context // of the connection
}

// Token implements sarama.AccessTokenProvider.
func (t *mskTokens) Token() (*sarama.AccessToken, error) {
	ctx, cancel := context.WithTimeout(t.life, dialTimeout)
	defer cancel()
	host, _, err := net.SplitHostPort(t.addr)
	if err != nil {
		return nil, err
	}
	identity, err := t.credentials.Identity(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("sign an Amazon MSK token: %w", err)
	}
	token, _, err := signer.GenerateAuthTokenFromCredentialsProvider(ctx, identity.Region, identity)
	if err != nil {
		return nil, fmt.Errorf("sign an Amazon MSK token for region %q: %w", identity.Region, err)
	}
	return &sarama.AccessToken{Token: token}, nil
}

// usesIAM reports whether IAM policies decide about access. Kafka's ACLs then have no effect.
func (s Security) usesIAM() bool { return s.SASLMechanism == mechanismMSK }
