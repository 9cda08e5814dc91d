package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"

	"holt/internal/base/textfile"
)

const (
	// ageMagic and stateMagic are the first bytes of an encrypted and of a plain backup.
	ageMagic   = "age-encryption.org/"
	stateMagic = "holtstate"
	// maxIdentityFileBytes limits the size of a file with secret keys.
	maxIdentityFileBytes = 1 << 20
)

// ErrEncrypted means that a backup is encrypted and that no identity was given.
var ErrEncrypted = errors.New("the backup is encrypted")

// Recipients are the public keys to which backups are encrypted. The owner of any one can decrypt them.
type Recipients []age.Recipient

// ParseRecipients parses public keys as age-keygen prints them. An error never repeats a key, which may be a secret one.
func ParseRecipients(keys []string) (Recipients, error) {
	var recipients Recipients
	for i, key := range keys {
		if strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY-") {
			return nil, fmt.Errorf("recipient %d is a secret key; give its public key, which 'age-keygen -y FILE' prints", i+1)
		}
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(key))) //nolint:staticcheck // Existing X25519 keys must keep working.
		if err != nil {
			return nil, fmt.Errorf("recipient %d is not an age public key, which starts with age1", i+1)
		}
		recipients = append(recipients, parsed...)
	}
	// Some kinds of key cannot be combined, which only an attempt shows.
	return recipients, recipients.Encrypt(io.Discard, func(io.Writer) error { return nil })
}

// Encrypt calls write with a writer that encrypts to w, or with w itself if there are no recipients.
func (r Recipients) Encrypt(w io.Writer, write func(io.Writer) error) error {
	if len(r) == 0 {
		return write(w)
	}
	encrypted, err := age.Encrypt(w, r...)
	if err != nil {
		return err
	}
	if err := write(encrypted); err != nil {
		return err // Without its last chunk, the output cannot be decrypted to the end.
	}
	return encrypted.Close()
}

// Identities are the secret keys with which backups are decrypted.
type Identities []age.Identity

// ReadIdentities reads files as age-keygen writes them. An error never repeats their contents.
func ReadIdentities(files []string) (Identities, error) {
	var identities Identities
	for _, name := range files {
		text, err := textfile.ReadText(name, maxIdentityFileBytes)
		if err != nil {
			return nil, err
		}
		found := false
		for number, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
			line = strings.TrimSpace(strings.TrimPrefix(line, textfile.ByteOrderMark))
			if line == "" || line[0] == '#' {
				continue
			}
			parsed, err := age.ParseIdentities(strings.NewReader(line))
			if err != nil {
				return nil, fmt.Errorf("%s, line %d: expected a secret key that starts with AGE-SECRET-KEY-", name, number+1)
			}
			identities, found = append(identities, parsed...), true
		}
		if !found {
			return nil, fmt.Errorf("%s contains no secret key", name)
		}
	}
	return identities, nil
}

// Decrypt returns the plain contents of a backup, which need not be encrypted. If an encrypted one is damaged or
// truncated, reading the result fails.
func (ids Identities) Decrypt(backup io.Reader) (io.Reader, error) {
	in := bufio.NewReader(backup)
	if !isEncrypted(in) {
		return in, nil
	}
	if len(ids) == 0 {
		return nil, ErrEncrypted
	}
	var encrypted io.Reader = in
	if hasPrefix(in, armor.Header) {
		encrypted = armor.NewReader(in)
	}
	plain, err := age.Decrypt(encrypted, ids...)
	if _, wrongKey := errors.AsType[*age.NoIdentityMatchError](err); wrongKey {
		return nil, errors.New("the backup was encrypted for other keys than the given ones, or its header is damaged")
	}
	if err != nil {
		return nil, decryptionError(err)
	}
	return decryptedReader{plain}, nil
}

// decryptedReader explains the errors of a decryption.
type decryptedReader struct{ r io.Reader }

func (d decryptedReader) Read(p []byte) (int, error) {
	n, err := d.r.Read(p)
	if err != nil && err != io.EOF {
		err = decryptionError(err)
	}
	return n, err
}

// decryptionError does not wrap err, so that callers cannot take an unexpected EOF for the end of the plain contents.
func decryptionError(err error) error {
	return fmt.Errorf("the encrypted backup is truncated, damaged or unreadable: %v", err)
}

// IsBackup reports whether the unread part of r starts like a plain or an encrypted backup.
func IsBackup(r *bufio.Reader) bool { return hasPrefix(r, stateMagic) || isEncrypted(r) }

func isEncrypted(r *bufio.Reader) bool { return hasPrefix(r, ageMagic) || hasPrefix(r, armor.Header) }

func hasPrefix(r *bufio.Reader, prefix string) bool {
	start, _ := r.Peek(len(prefix))
	return string(start) == prefix
}
