package keystore

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"hash"
	"slices"
	"unicode/utf16"
)

var errUnsupportedEncryption = errors.New("the private key uses an unsupported encryption scheme; re-encrypt it:\n" +
	"\topenssl pkcs8 -topk8 -v2 aes-256-cbc -in old.key -out new.key")

// maxIterations keeps a corrupt file from stalling a connection attempt for minutes.
const maxIterations = 10_000_000

const (
	oidPBES2       = "1.2.840.113549.1.5.13"
	oidPBKDF2      = "1.2.840.113549.1.5.12"
	oidPBEMD5DES   = "1.2.840.113549.1.5.3"    // common in keys for the JDBC driver
	oidPBESHA13DES = "1.2.840.113549.1.12.1.3" // common in keys for Kafka's Java client
)

// decryptorFor returns nil if the key is not encrypted. Given a wrong password, the
// function returns something that is not a key.
func decryptorFor(block *pem.Block) func(password string) ([]byte, error) {
	if block.Headers["DEK-Info"] != "" {
		return func(password string) ([]byte, error) {
			//lint:ignore SA1019 the format is weak, but libpq reads it
			der, err := x509.DecryptPEMBlock(block, []byte(password)) //nolint:staticcheck // see above
			if err != nil && !errors.Is(err, x509.IncorrectPasswordError) {
				return nil, errUnsupportedEncryption
			}
			return der, nil
		}
	}
	var key encryptedKey
	if _, err := asn1.Unmarshal(block.Bytes, &key); err != nil {
		return nil
	}
	return key.decrypt
}

// encryptedKey is PKCS#8's EncryptedPrivateKeyInfo (RFC 5958, section 3).
type encryptedKey struct {
	Scheme pkix.AlgorithmIdentifier
	Data   []byte
}

func (k encryptedKey) decrypt(password string) ([]byte, error) {
	derive := derivePBES1
	if k.Scheme.Algorithm.String() == oidPBES2 {
		derive = derivePBES2
	}
	block, iv, err := derive(k.Scheme, password)
	if err != nil || len(iv) != block.BlockSize() || len(k.Data) == 0 || len(k.Data)%block.BlockSize() != 0 {
		return nil, errUnsupportedEncryption
	}
	plain := make([]byte, len(k.Data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, k.Data)
	padding := int(plain[len(plain)-1])
	return plain[:max(0, len(plain)-padding)], nil
}

// pbes2Params are the parameters of PBES2 with PBKDF2 (RFC 8018, appendix A).
type pbes2Params struct {
	Derivation struct {
		ID     asn1.ObjectIdentifier
		Params struct {
			Salt       []byte
			Iterations int
			KeyLength  int                      `asn1:"optional"`
			PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
		}
	}
	Encryption struct {
		ID asn1.ObjectIdentifier
		IV []byte
	}
}

// prfs maps the OID of an HMAC to its hash. The default is SHA-1.
var prfs = map[string]func() hash.Hash{
	"":                    sha1.New,
	"1.2.840.113549.2.7":  sha1.New,
	"1.2.840.113549.2.9":  sha256.New,
	"1.2.840.113549.2.10": sha512.New384,
	"1.2.840.113549.2.11": sha512.New,
}

// ciphers holds the CBC ciphers by OID.
var ciphers = map[string]struct {
	keyLength int
	create    func(key []byte) (cipher.Block, error)
}{
	"2.16.840.1.101.3.4.1.2":  {16, aes.NewCipher},
	"2.16.840.1.101.3.4.1.22": {24, aes.NewCipher},
	"2.16.840.1.101.3.4.1.42": {32, aes.NewCipher},
	"1.2.840.113549.3.7":      {24, des.NewTripleDESCipher},
}

func derivePBES2(scheme pkix.AlgorithmIdentifier, password string) (block cipher.Block, iv []byte, err error) {
	var params pbes2Params
	if _, err := asn1.Unmarshal(scheme.Parameters.FullBytes, &params); err != nil {
		return nil, nil, err
	}
	kdf := params.Derivation.Params
	prf, knownPRF := prfs[kdf.PRF.Algorithm.String()]
	algorithm, knownCipher := ciphers[params.Encryption.ID.String()]
	if params.Derivation.ID.String() != oidPBKDF2 || !knownPRF || !knownCipher || kdf.Iterations < 1 || kdf.Iterations > maxIterations {
		return nil, nil, errUnsupportedEncryption
	}
	key, err := pbkdf2.Key(prf, password, kdf.Salt, kdf.Iterations, algorithm.keyLength)
	if err != nil {
		return nil, nil, err
	}
	block, err = algorithm.create(key)
	return block, params.Encryption.IV, err
}

type pbes1Params struct {
	Salt       []byte
	Iterations int
}

func derivePBES1(scheme pkix.AlgorithmIdentifier, password string) (block cipher.Block, iv []byte, err error) {
	var params pbes1Params
	_, err = asn1.Unmarshal(scheme.Parameters.FullBytes, &params)
	if err != nil || params.Iterations < 1 || params.Iterations > maxIterations {
		return nil, nil, errUnsupportedEncryption
	}
	switch scheme.Algorithm.String() {
	case oidPBEMD5DES: // RFC 8018, section 6.1
		digest := md5.Sum(append([]byte(password), params.Salt...))
		for range params.Iterations - 1 {
			digest = md5.Sum(digest[:])
		}
		block, err = des.NewCipher(digest[:8])
		return block, digest[8:], err
	case oidPBESHA13DES:
		const forKey, forIV = 1, 2
		block, err = des.NewTripleDESCipher(params.derivePKCS12(password, forKey, 24))
		return block, params.derivePKCS12(password, forIV, des.BlockSize), err
	}
	return nil, nil, errUnsupportedEncryption
}

// derivePKCS12 implements the key derivation of RFC 7292, appendix B.2, with SHA-1.
func (p pbes1Params) derivePKCS12(password string, purpose byte, size int) []byte {
	var encoded, derived []byte
	for _, unit := range utf16.Encode([]rune(password + "\x00")) {
		encoded = binary.BigEndian.AppendUint16(encoded, unit)
	}
	input := slices.Concat(fillBlocks(p.Salt), fillBlocks(encoded))
	for len(derived) < size {
		digest := sha1.Sum(slices.Concat(fillBlocks([]byte{purpose}), input))
		for range p.Iterations - 1 {
			digest = sha1.Sum(digest[:])
		}
		derived = append(derived, digest[:]...)
		addend := fillBlocks(digest[:])
		for block := range slices.Chunk(input, sha1.BlockSize) { // block += addend + 1, big-endian
			carry := 1
			for i := len(block) - 1; i >= 0; i-- {
				carry += int(block[i]) + int(addend[i])
				block[i] = byte(carry)
				carry >>= 8
			}
		}
	}
	return derived[:size]
}

// fillBlocks repeats data up to the next multiple of SHA-1's block size.
func fillBlocks(data []byte) []byte {
	if len(data) == 0 {
		return nil
	}
	size := (len(data) + sha1.BlockSize - 1) / sha1.BlockSize * sha1.BlockSize
	return bytes.Repeat(data, size/len(data)+1)[:size]
}
