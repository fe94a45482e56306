package debezium

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Config says which worker to run.
type Config struct {
	// Bootstrap is the list of Kafka brokers, host:port separated by commas.
	Bootstrap string

	// Dir is the folder of the worker: its offsets, configuration and nothing else. A worker that is started again with
	// the same folder goes on where the last one has committed its offsets.
	Dir string

	// Settings are lines of the worker's properties. They override the defaults of this package, which are the
	// converters that most outbox tables are read with (StringConverter) and otherwise Connect's own.
	Settings map[string]string

	// Connectors are started with the worker. More can be created later.
	Connectors []Connector

	// JVMFlags are put after the default ones.
	JVMFlags []string

	// Old runs OldVersion instead of Version.
	Old bool
}

// Brief are the JVMFlags of a worker that works for a minute or two: less is compiled than for one that is measured.
var Brief = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}

// Connector is one connector as Connect's REST interface takes it.
type Connector struct {
	Name   string            `json:"name"`
	Config map[string]string `json:"config"`
}

// Outbox is a connector with the Outbox Event Router for a database of this machine. The publication is called like the
// slot. more adds settings, and overrides those here.
func Outbox(name string, port int, database, slot string, more map[string]string) Connector {
	config := map[string]string{
		"connector.class":        "io.debezium.connector.postgresql.PostgresConnector",
		"plugin.name":            "pgoutput",
		"database.hostname":      "127.0.0.1",
		"database.port":          fmt.Sprint(port),
		"database.user":          "postgres",
		"database.password":      "postgres",
		"database.dbname":        database,
		"topic.prefix":           name,
		"slot.name":              slot,
		"publication.name":       slot,
		"table.include.list":     "public.outbox",
		"snapshot.mode":          "no_data",
		"transforms":             "outbox",
		"transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
	}
	maps.Copy(config, more)
	return Connector{Name: name, Config: config}
}

// PropertiesFile is where Start writes the worker's properties, for programs that read them too.
func (c Config) PropertiesFile() string { return filepath.Join(c.Dir, "connect.properties") }

// OffsetsFile is where the worker keeps the offsets of its connectors. Removing it while no worker runs makes them
// start anew.
func (c Config) OffsetsFile() string { return filepath.Join(c.Dir, "offsets") }

// pluginDir is empty: all classes are on the class path, and Connect demands a folder to look for others.
func (c Config) pluginDir() string { return filepath.Join(c.Dir, "plugins") }

// properties is the text of the worker's properties.
func (c Config) properties(port int) string {
	settings := map[string]string{
		"bootstrap.servers":            c.Bootstrap,
		"key.converter":                "org.apache.kafka.connect.storage.StringConverter",
		"value.converter":              "org.apache.kafka.connect.storage.StringConverter",
		"offset.storage.file.filename": c.OffsetsFile(),
		"listeners":                    fmt.Sprintf("http://127.0.0.1:%d", port),
		"plugin.discovery":             "service_load", // looks at manifests only, which saves a second
		"plugin.path":                  c.pluginDir(),
	}
	maps.Copy(settings, c.Settings)
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&b, "%s=%s\n", name, strings.ReplaceAll(settings[name], `\`, `\\`))
	}
	return b.String()
}

// write writes all files of the configuration.
func (c Config) write(port int) error {
	if err := os.MkdirAll(c.pluginDir(), 0o755); err != nil {
		return fmt.Errorf("make a folder for Connect: %w", err)
	}
	if err := os.WriteFile(c.PropertiesFile(), []byte(c.properties(port)), 0o600); err != nil {
		return fmt.Errorf("write the properties of the Connect worker: %w", err)
	}
	for _, connector := range c.Connectors {
		if err := connector.Write(c.connectorFile(connector)); err != nil {
			return err
		}
	}
	return nil
}

func (c Config) connectorFile(connector Connector) string {
	return filepath.Join(c.Dir, connector.Name+".json")
}

// Write writes a connector's configuration into a file, for the worker or the relay.
func (c Connector) Write(path string) error {
	text, err := json.MarshalIndent(c, "", "  ")
	if err == nil {
		err = os.WriteFile(path, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the configuration of connector %q: %w", c.Name, err)
	}
	return nil
}

// arguments are those of java.
func (c Config) arguments(jars string) []string {
	args := []string{
		"-Xmx2g",           // Connect's own default
		"-XX:-UsePerfData", // else a file stays in the temporary folder when the JVM is killed
		"-Djava.awt.headless=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dorg.slf4j.simpleLogger.showDateTime=true",
		"-cp", filepath.Join(jars, "*"),
	}
	args = append(append(args, c.JVMFlags...), "org.apache.kafka.connect.cli.ConnectStandalone", c.PropertiesFile())
	for _, connector := range c.Connectors {
		args = append(args, c.connectorFile(connector))
	}
	return args
}
