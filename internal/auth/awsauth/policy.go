package awsauth

import "strings"

// MSKMechanism is the sasl.mechanism of Amazon MSK's IAM access control, under which Kafka's
// ACLs have no effect.
const MSKMechanism = "AWS_MSK_IAM"

// topicActions are the IAM actions that correspond to ACL operations on a topic.
var topicActions = map[string]string{
	"Read":            "ReadData",
	"Write":           "WriteData",
	"Create":          "CreateTopic",
	"DescribeConfigs": "DescribeTopicDynamicConfiguration",
}

// AllowOnTopic is the advice that corresponds to granting ACL operations, and Describe, on a topic.
func AllowOnTopic(topic string, operations ...string) string {
	actions := []string{"DescribeTopic"}
	for _, operation := range operations {
		if action, ok := topicActions[operation]; ok {
			actions = append(actions, action)
		}
	}
	return allow("topic "+topic, actions...)
}

// AllowIdempotentWrites is the advice that corresponds to granting IdempotentWrite on the cluster.
func AllowIdempotentWrites() string { return allow("the cluster", "WriteDataIdempotently") }

// AllowTransactions is the advice that corresponds to granting Write on a transactional id.
func AllowTransactions(id string) string {
	return allow("transactional id "+id, "DescribeTransactionalId", "AlterTransactionalId")
}

func allow(resource string, actions ...string) string {
	return "allow kafka-cluster:" + strings.Join(actions, ", kafka-cluster:") + " on " + resource + " in the IAM policy"
}
