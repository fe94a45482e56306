package verify

import (
	"os"
	"unsafe"
)

// tempFile is a file without a name, so the operating system frees it however the process ends.
// After its first error, it does nothing.
type tempFile struct {
	file  *os.File
	named bool // Windows cannot remove an open file, so there it keeps its name until close
	size  int64
	err   error
}

func newTempFile(dir string) (*tempFile, error) {
	file, err := os.CreateTemp(dir, "outbox-relay-verify-")
	if err != nil {
		return nil, err
	}
	return &tempFile{file: file, named: os.Remove(file.Name()) != nil}, nil
}

func (f *tempFile) close() {
	f.file.Close() //nolint:errcheck // its content is no longer needed
	if f.named {
		os.Remove(f.file.Name()) //nolint:errcheck // the audit's result does not depend on it
	}
}

const (
	bucketBits  = 9
	bucketCount = 1 << bucketBits
)

// bucketOf uses the high bits of an id's hash, because a chunk's index uses the low ones.
func bucketOf(id uint64) int { return int(id >> (64 - bucketBits)) }

// spool is a list of values for each bucket, stored in blocks of a tempFile. T must contain no pointers,
// because its memory is written as it is.
type spool[T event | record | deadLetter] struct {
	file        *tempFile
	blockValues int
	free        []int64 // offsets of blocks that can be written again
	buckets     [bucketCount]struct {
		blocks []int64 // offsets
		tail   []T     // the values that do not fill a block yet
	}
}

func bytesOf[T event | record | deadLetter](values []T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(&values[0])), len(values)*int(unsafe.Sizeof(values[0])))
}

func (s *spool[T]) add(bucket int, value T) {
	b := &s.buckets[bucket]
	if b.tail = append(b.tail, value); len(b.tail) < s.blockValues {
		return
	}
	block, offset := bytesOf(b.tail), s.file.size
	if n := len(s.free); n > 0 {
		offset, s.free = s.free[n-1], s.free[:n-1]
	} else {
		s.file.size += int64(len(block))
	}
	if s.file.err == nil {
		_, s.file.err = s.file.file.WriteAt(block, offset)
	}
	b.blocks, b.tail = append(b.blocks, offset), b.tail[:0]
}

// reader returns a function that returns a bucket's values in order, and then nil. It ends early if the file has failed.
func (s *spool[T]) reader(bucket int) func() *T {
	blocks, tail := s.buckets[bucket].blocks, s.buckets[bucket].tail
	var buffer, unread []T
	return func() *T {
		switch {
		case len(unread) > 0 || s.file.err != nil:
		case len(blocks) == 0:
			unread, tail = tail, nil
		default:
			if buffer == nil {
				buffer = make([]T, s.blockValues)
			}
			_, s.file.err = s.file.file.ReadAt(bytesOf(buffer), blocks[0])
			unread, blocks = buffer, blocks[1:]
		}
		if len(unread) == 0 || s.file.err != nil {
			return nil
		}
		value := &unread[0]
		unread = unread[1:]
		return value
	}
}

// drain visits a bucket's values in order, and empties the bucket.
func (s *spool[T]) drain(bucket int, visit func(*T)) {
	next := s.reader(bucket)
	for value := next(); value != nil; value = next() {
		visit(value)
	}
	b := &s.buckets[bucket]
	s.free = append(s.free, b.blocks...)
	b.blocks, b.tail = b.blocks[:0], b.tail[:0]
}
