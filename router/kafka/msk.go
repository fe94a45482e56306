package kafka

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/IBM/sarama"
	"github.com/aws/aws-msk-iam-sasl-signer-go/signer"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
)

// mechanismMSK is IAM authentication for Amazon MSK: OAUTHBEARER with a signed URL as token.
const mechanismMSK = "AWS_MSK_IAM"

// mskSessionName replaces the SDK's default, a timestamp. The session name is part of
// the principal, and MSK rejects a re-authentication that changes the principal.
const mskSessionName = "outbox-relay"

// mskTokens signs tokens with the AWS SDK's default credential chain.
type mskTokens struct {
	addr string
	life context.Context // of the connection
}

// Token implements sarama.AccessTokenProvider.
func (t *mskTokens) Token() (*sarama.AccessToken, error) {
	ctx, cancel := context.WithTimeout(t.life, dialTimeout)
	defer cancel()
	region := regionOf(t.addr)
	config, err := awsconfig.LoadDefaultConfig(ctx,
		awsconfig.WithRegion(region),
		awsconfig.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, mskSessionName)
		}),
		awsconfig.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, mskSessionName)
		}),
	)
	if err != nil {
		return nil, fmt.Errorf("load the AWS configuration: %w", err)
	}
	token, _, err := signer.GenerateAuthTokenFromCredentialsProvider(ctx, config.Region, config.Credentials)
	if err != nil {
		return nil, fmt.Errorf("sign an Amazon MSK token for region %q: %w", config.Region, err)
	}
	return &sarama.AccessToken{Token: token}, nil
}

// regionOf returns the region in an AWS broker's host name, or else AWS_REGION.
func regionOf(addr string) string {
	host, _, _ := strings.Cut(addr, ":")
	if name, _, ofAWS := strings.Cut(host, ".amazonaws.com"); ofAWS {
		return name[strings.LastIndex(name, ".")+1:]
	}
	return os.Getenv("AWS_REGION")
}
