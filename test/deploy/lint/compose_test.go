package lint_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// root is the folder of the repository.
const root = "../../.."

// TestCompose loads the compose file as docker compose does, with and without Avro: schema, references between services,
// start order. What is mounted exists.
func TestCompose(t *testing.T) {
	t.Parallel()
	for _, files := range [][]string{{"docker-compose.yml"}, {"docker-compose.yml", "deploy/compose/avro.yml"}} {
		details := types.ConfigDetails{WorkingDir: root, Environment: types.Mapping{}}
		for _, name := range files {
			details.ConfigFiles = append(details.ConfigFiles, types.ConfigFile{Filename: filepath.Join(root, name)})
		}
		project, err := loader.LoadWithContext(t.Context(), details)
		if err != nil {
			t.Fatalf("%q: %v", files, err)
		}
		for name, service := range project.AllServices() {
			if service.Image == "outbox-relay" && service.PullPolicy != types.PullPolicyNever && service.PullPolicy != types.PullPolicyBuild {
				t.Errorf("%s would pull an image that is only built locally", name)
			}
		}
		var paths []string
		for _, service := range project.Services {
			for _, v := range service.Volumes {
				if v.Type == types.VolumeTypeBind {
					paths = append(paths, v.Source)
				}
			}
		}
		for _, secret := range project.Secrets {
			paths = append(paths, secret.File)
		}
		for _, path := range paths {
			if _, err := os.Stat(path); err != nil {
				t.Error(err)
			}
		}
	}
}
