package sasl

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"holt/internal/base/textfile"
	"holt/raftfsm/acl"
)

const (
	// MaxFileBytes limits the size of the JAAS file and of a keytab.
	MaxFileBytes = 4 << 20

	// serverSection is the section of the JAAS file that configures the logins of clients.
	serverSection = "Server"
	// userPrefix begins the name of each option that defines a user of DIGEST-MD5.
	userPrefix = "user_"
)

// secrets holds the contents of a JAAS file and its keytabs. It is never modified once it has been loaded.
type secrets struct {
	passwords map[string]string // by user, for DIGEST-MD5
	keys      []serviceKey      // for Kerberos
}

// loadSecrets reads a JAAS file and the keytabs that it names.
func loadSecrets(path string, read textfile.ReadFunc) (*secrets, error) {
	s := &secrets{passwords: map[string]string{}}
	file, err := read(path)
	if err != nil {
		return nil, err
	}
	if err := s.addServerSection(file, read); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

func readFile(path string) ([]byte, error) { return textfile.ReadRegular(path, MaxFileBytes) }

func (s *secrets) addServerSection(file []byte, read textfile.ReadFunc) error {
	sections, err := parseJAAS(file)
	if err != nil {
		return err
	}
	modules, found := sections[serverSection]
	switch {
	case len(sections) == 0:
		return errors.New("the file is empty; it needs a section named Server")
	case !found:
		return fmt.Errorf("the file has no section named Server, only %.40q", slices.Sorted(maps.Keys(sections)))
	case len(modules) == 0:
		return errors.New("the section Server has no login module")
	}
	for _, m := range modules {
		if err := s.addModule(m, read); err != nil {
			return err
		}
	}
	return nil
}

// addModule adds the users and keys of a module. Like ZooKeeper, it takes users from a module of any class.
func (s *secrets) addModule(m jaasModule, read textfile.ReadFunc) error {
	hasUsers := false
	for _, name := range slices.Sorted(maps.Keys(m.options)) {
		user, isUser := strings.CutPrefix(name, userPrefix)
		if !isUser {
			continue
		}
		option := m.options[name]
		password, err := option.text()
		if err != nil {
			return err
		}
		if err := CheckName(user); err != nil {
			return lineError(option.line, "%v", err)
		}
		if password == "" {
			return lineError(option.line, "the password is empty")
		}
		s.passwords[user], hasUsers = password, true
	}
	switch {
	case strings.HasSuffix(m.class, "Krb5LoginModule"):
		return s.addKeytab(m, read)
	case hasUsers, strings.HasSuffix(m.class, "DigestLoginModule") && m.options["username"].line == 0:
		return nil // A module without users is valid, so that the last user can be removed.
	}
	return lineError(m.line, `the module is not a Krb5LoginModule, and defines no users as user_NAME="PASSWORD"`)
}

// addKeytab adds the keys of the principal of a Krb5LoginModule.
func (s *secrets) addKeytab(m jaasModule, read textfile.ReadFunc) error {
	keytab, principal := m.options["keyTab"], m.options["principal"]
	path, pathErr := keytab.text()
	name, nameErr := principal.text()
	switch {
	case pathErr != nil || nameErr != nil:
		return errors.Join(pathErr, nameErr)
	case path == "":
		return lineError(m.line, `the Krb5LoginModule needs the option keyTab="FILE", because a ticket cache cannot verify clients`)
	case name == "":
		return lineError(m.line, `the Krb5LoginModule needs the option principal="zookeeper/HOST@REALM"`)
	}
	for _, prefix := range []string{"FILE:", "file:"} {
		path = strings.TrimPrefix(path, prefix)
	}
	file, err := read(path)
	if err != nil {
		return fmt.Errorf("line %d: cannot read the keytab: %w", keytab.line, err)
	}
	keys, err := parseKeytab(file)
	if err != nil {
		return lineError(keytab.line, "%s: %v", path, err)
	}
	var others []string
	before := len(s.keys)
	for _, key := range keys {
		if name == "*" || name == key.service || name == key.principal() {
			s.keys = append(s.keys, key)
		} else if !slices.Contains(others, key.principal()) && len(others) < 10 {
			others = append(others, key.principal())
		}
	}
	if len(s.keys) == before {
		return lineError(principal.line, "the keytab %s has no AES key for %q; it has AES keys for %q", path, name, others)
	}
	return nil
}

// CheckName returns an error if name cannot be the name of a SASL login.
func CheckName(name string) error {
	if strings.ContainsFunc(name, unicode.IsControl) {
		return errors.New("the name is not valid: it contains a control character")
	}
	if _, err := acl.NewList([]acl.Entry{{Scheme: acl.SASL, Name: name, Perms: acl.Read}}); err != nil {
		return fmt.Errorf("the name is not valid: %w", err)
	}
	return nil
}
