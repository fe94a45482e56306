package registry

import (
	"fmt"
	"io"
)

// maxResponseSize is far above any real schema or list of subjects. The client keeps a whole response in memory.
const maxResponseSize = 64 << 20

var errResponseTooLarge = fmt.Errorf("the response exceeds the size limit of %d MiB; check schema.registry.url", maxResponseSize>>20)

// limitedBody is the body of a response, after any decompression. It fails beyond maxResponseSize.
type limitedBody struct {
	io.ReadCloser
	size int
}

func (b *limitedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.size += n; b.size > maxResponseSize {
		return 0, errResponseTooLarge
	}
	return n, err
}
