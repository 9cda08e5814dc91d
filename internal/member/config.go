package member

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kelseyhightower/envconfig"

	"holt/internal/base/setting"
	"holt/internal/service"
	"holt/internal/service/limits"
	"holt/raftfsm"
	"holt/raftfsm/znode"
)

// DefaultDataDir is the default data directory of a member.
const DefaultDataDir = "./holt-data"

// Config holds the settings of holt serve. Each has a flag and an environment variable of the same name. Load applies
// the defaults, so that an empty variable counts as unset, like an absent flag.
//
// The envconfig tags hold whole names, because with a prefix envconfig would also read the unprefixed variables, such
// as NAME and URL. There are no default tags, because kong would apply them to the flags as well.
type Config struct {
	Name          string `envconfig:"HOLT_NAME" reads:"name" help:"Name of this member. It is stored in the data directory and cannot be changed. [host name]" placeholder:"NAME"`
	HTTPAddr      string `envconfig:"HOLT_HTTP_ADDR" name:"http-addr" help:"Address to listen on for clients. :PORT listens on all interfaces. [127.0.0.1:7070]" placeholder:"HOST:PORT"`
	URL           string `envconfig:"HOLT_URL" name:"url" help:"URL at which clients and other members reach this member. [from the cluster list, otherwise from the listen address]" placeholder:"URL"`
	RaftAddr      string `envconfig:"HOLT_RAFT_ADDR" help:"Address to listen on for other members. [127.0.0.1:7071]" placeholder:"HOST:PORT"`
	RaftAdvertise string `envconfig:"HOLT_RAFT_ADVERTISE" help:"Address at which other members reach this member. A host name is resolved for each connection. [from the cluster list, otherwise the listen address]" placeholder:"HOST:PORT"`
	DataDir       string `envconfig:"HOLT_DATA_DIR" reads:"path" help:"Directory for the log, the snapshots and the member's identity. [./holt-data]" placeholder:"DIR" completes:"file"`
	Cluster       string `envconfig:"HOLT_CLUSTER" reads:"list" help:"Initial members of the cluster. Use the same list on each member. Applies only to the first start. [this member only]" placeholder:"NAME=RAFT_ADDR=URL,…"`

	Join  []string `envconfig:"HOLT_JOIN" help:"URLs of members of an existing cluster to join. Without it, a new cluster is bootstrapped. Applies only to the first start." placeholder:"URL"`
	Voter bool     `envconfig:"HOLT_VOTER" help:"Whether a joining member becomes a voter once it has caught up. If false, it stays an observer, which serves reads and streams and forwards writes. [true]"`

	Replace bool `envconfig:"HOLT_REPLACE" help:"Take the place of the dead member HOLT_NAME in the cluster that HOLT_JOIN or HOLT_CLUSTER names. It fails if that member is running. Applies only to the first start."`

	ReplicasFile string `envconfig:"HOLT_REPLICAS_FILE" reads:"path" help:"File with the replicas of the StatefulSets that this pod belongs to, such as holt=3 holt-observer=0. It replaces HOLT_CLUSTER and HOLT_JOIN on Kubernetes." placeholder:"FILE" completes:"file"`

	PeerSecret     secret `envconfig:"HOLT_PEER_SECRET" reads:"secret" help:"Secret shared by all members, at least 16 characters long. Required unless all members run on this machine or have certificates." placeholder:"SECRET"`
	PeerSecretFile string `envconfig:"HOLT_PEER_SECRET_FILE" reads:"path" help:"File that contains the peer secret." placeholder:"FILE" completes:"file"`

	PeerFormerSecretFile string `envconfig:"HOLT_PEER_FORMER_SECRET_FILE" reads:"path" help:"File that contains a second peer secret, which the member accepts and tries during a rotation." placeholder:"FILE" completes:"file"`

	TLSCert     string `envconfig:"HOLT_TLS_CERT" reads:"path" name:"tls-cert" help:"PEM certificate for serving clients over HTTPS. The certificate, key and CA are reloaded when their files change." placeholder:"FILE" completes:"file"`
	TLSKey      string `envconfig:"HOLT_TLS_KEY" reads:"path" name:"tls-key" help:"Private key for HOLT_TLS_CERT." placeholder:"FILE" completes:"file"`
	TLSClientCA string `envconfig:"HOLT_TLS_CLIENT_CA" reads:"path" name:"tls-client-ca" help:"CA that signs client certificates. A certificate's subject identifies the client in ACLs. Requires HOLT_REQUIRE_LOGIN, HOLT_SUPER, HOLT_USERS_FILE, or open_cluster in HOLT_ACCEPTED_FINDINGS." placeholder:"FILE" completes:"file"`
	TLSOptional bool   `envconfig:"HOLT_TLS_OPTIONAL" name:"tls-optional" help:"Also accept plaintext HTTP on the same port. Use it while clients migrate to HTTPS."`

	PeerTLSCert     string `envconfig:"HOLT_PEER_TLS_CERT" reads:"path" name:"peer-tls-cert" help:"PEM certificate that identifies this member to the others. Setting it enables TLS between members." placeholder:"FILE" completes:"file"`
	PeerTLSKey      string `envconfig:"HOLT_PEER_TLS_KEY" reads:"path" name:"peer-tls-key" help:"Private key for HOLT_PEER_TLS_CERT." placeholder:"FILE" completes:"file"`
	PeerTLSCA       string `envconfig:"HOLT_PEER_TLS_CA" reads:"path" name:"peer-tls-ca" help:"CA that signs the certificates of all members." placeholder:"FILE" completes:"file"`
	PeerTLSOptional bool   `envconfig:"HOLT_PEER_TLS_OPTIONAL" name:"peer-tls-optional" help:"Also allow plaintext connections with members that have no certificate. Use it while a cluster migrates to TLS."`

	CA string `envconfig:"HOLT_CA" reads:"path" name:"ca" help:"CA for verifying the HTTPS URLs of other members, in addition to the system CAs and HOLT_PEER_TLS_CA." placeholder:"FILE" completes:"file"`

	ZooKeeperAddr      string   `envconfig:"HOLT_ZOOKEEPER_ADDR" name:"zookeeper-addr" help:"Address to listen on for clients of ZooKeeper's protocol, such as 127.0.0.1:2181. [disabled]" placeholder:"HOST:PORT"`
	ZooKeeperWords     []string `envconfig:"HOLT_ZOOKEEPER_WORDS" name:"zookeeper-words" help:"Four-letter words that the ZooKeeper port answers without a login. * allows all. [ruok, isro, srvr, mntr, conf and envi; only ruok and isro with HOLT_REQUIRE_LOGIN]" placeholder:"WORD"`
	ZooKeeperPlaintext bool     `envconfig:"HOLT_ZOOKEEPER_PLAINTEXT" name:"zookeeper-plaintext" help:"Also accept clients without TLS on the ZooKeeper port when HOLT_TLS_CERT is set."`

	ZooKeeperAwaitImport bool `envconfig:"HOLT_ZOOKEEPER_AWAIT_IMPORT" name:"zookeeper-await-import" help:"Open the ZooKeeper port only once an exact import or a restore has finished. Until then, ZooKeeper itself can use the address. A new cluster with peer credentials also serves no HTTP client until then."`

	Super string `envconfig:"HOLT_SUPER" help:"The superuser, who bypasses all ACLs, as user:base64(sha256(user:password)). Use the same value on every member." placeholder:"USER:HASH"`

	SuperPasswordFile string `envconfig:"HOLT_SUPER_PASSWORD_FILE" reads:"path" help:"File whose first line is the superuser's password. HOLT_SUPER is then only the user name. It is read at startup." placeholder:"FILE" completes:"file"`

	MonitorGroup string        `envconfig:"HOLT_MONITOR_GROUP" help:"A group that may read the diagnosis, the top clients and the metrics of all quotas without being superusers." placeholder:"GROUP"`
	MonitorUser  string        `envconfig:"HOLT_MONITOR_USER" help:"A user that has the rights of the monitor group. It is for the users file, which has no groups." placeholder:"USER"`
	BackupGroup  string        `envconfig:"HOLT_BACKUP_GROUP" help:"A group that may save backups, which contain all data, without being superusers." placeholder:"GROUP"`
	TokenTTLMax  time.Duration `envconfig:"HOLT_TOKEN_TTL_MAX" name:"token-ttl-max" help:"Longest lifetime of a new token, and the lifetime of one that asks for none. [unlimited]" placeholder:"DURATION"`

	JWTIssuersFile string `envconfig:"HOLT_JWT_ISSUERS_FILE" name:"jwt-issuers-file" reads:"path" help:"YAML or JSON file of the issuers whose JWTs are accepted as logins. It is reloaded when it changes." placeholder:"FILE" completes:"file"`

	UsersFile    string `envconfig:"HOLT_USERS_FILE" reads:"path" help:"File of users and their password hashes, as written by holt user add. It is reloaded when it changes." placeholder:"FILE" completes:"file"`
	RequireLogin bool   `envconfig:"HOLT_REQUIRE_LOGIN" help:"Reject anonymous requests, except for /livez, /readyz and the web UI's files. Requires HOLT_SUPER, HOLT_USERS_FILE, HOLT_JWT_ISSUERS_FILE, HOLT_SASL_JAAS_FILE or HOLT_TLS_CLIENT_CA."`

	SASLJAASFile        string   `envconfig:"HOLT_SASL_JAAS_FILE" reads:"path" name:"sasl-jaas-file" help:"JAAS file whose section Server configures SASL logins on the ZooKeeper port: DIGEST-MD5, Kerberos or both. The file and its keytab are reloaded when they change." placeholder:"FILE" completes:"file"`
	SASLSuperusers      []string `envconfig:"HOLT_SASL_SUPERUSERS" name:"sasl-superusers" help:"SASL names that bypass all ACLs. [none]" placeholder:"NAME"`
	KerberosRules       string   `envconfig:"HOLT_KERBEROS_RULES" reads:"lines" help:"The auth_to_local rules that give the short name of a Kerberos principal. [DEFAULT]" placeholder:"RULES"`
	KerberosRemoveHost  bool     `envconfig:"HOLT_KERBEROS_REMOVE_HOST" help:"Omit the host of a Kerberos principal from its SASL name."`
	KerberosRemoveRealm bool     `envconfig:"HOLT_KERBEROS_REMOVE_REALM" help:"Omit the realm of a Kerberos principal from its SASL name."`

	MaxDataBytes               int           `envconfig:"HOLT_MAX_DATA_BYTES" reads:"size" help:"Maximum size of a znode's data, in bytes. It can be raised to 16 MiB, and the limits of requests and transactions grow with it. It also applies to reverts, but not to restores. [1048576]" placeholder:"N"`
	MaxRequests                int           `envconfig:"HOLT_MAX_REQUESTS" help:"Maximum number of concurrent requests. [4096]" placeholder:"N"`
	MaxBytesInFlight           int64         `envconfig:"HOLT_MAX_BYTES_IN_FLIGHT" reads:"size" help:"Memory for the bodies of requests and responses in flight, in bytes. At least 67108864. [an eighth of the memory, from 64 to 512 MiB]" placeholder:"N"`
	AllowedHosts               []string      `envconfig:"HOLT_ALLOWED_HOSTS" help:"Additional host names to accept in the Host header. *.example.test accepts the names below it, and * accepts any name. [IP addresses, localhost, the hosts in member URLs]" placeholder:"NAME"`
	RequirePrecondition        precondition  `envconfig:"HOLT_REQUIRE_PRECONDITION" help:"Reject overwrites and deletes that have no If-Match or If-None-Match. The value all also rejects ops in transactions and pipelines that have no version, czxid or check of their path."`
	MaxStreams                 int           `envconfig:"HOLT_MAX_STREAMS" help:"Maximum number of concurrent event streams and long polls. They do not count towards HOLT_MAX_REQUESTS. [20000]" placeholder:"N"`
	SessionTimeoutMin          time.Duration `envconfig:"HOLT_SESSION_TIMEOUT_MIN" help:"Minimum session timeout. A shorter requested timeout is raised to this value. [2s]" placeholder:"DURATION"`
	SessionTimeoutMax          time.Duration `envconfig:"HOLT_SESSION_TIMEOUT_MAX" help:"Maximum session timeout. A longer requested timeout is lowered to this value. [1h]" placeholder:"DURATION"`
	ZooKeeperSessionTimeoutMax time.Duration `envconfig:"HOLT_ZOOKEEPER_SESSION_TIMEOUT_MAX" name:"zookeeper-session-timeout-max" help:"Maximum session timeout on the ZooKeeper port alone. ZooKeeper's own default is 40s. [HOLT_SESSION_TIMEOUT_MAX]" placeholder:"DURATION"`
	WriteWait                  time.Duration `envconfig:"HOLT_WRITE_WAIT" help:"How long a request waits for the outcome of its write. [10s]" placeholder:"DURATION"`

	QuotaBytes   setting.Size `envconfig:"HOLT_QUOTA_BYTES" help:"Maximum size of the state, such as 512MiB. Writes that would exceed it are rejected. The smallest value of any member applies. [up to a quarter of the memory]" placeholder:"SIZE"`
	HistoryBytes setting.Size `envconfig:"HOLT_HISTORY_BYTES" help:"Maximum size of the previous versions of znodes. 0 disables the history. The smallest value that any member sets applies. [an eighth of the quota, up to 256MiB]" placeholder:"SIZE"`

	Heartbeat     time.Duration `envconfig:"HOLT_HEARTBEAT" help:"How long a follower waits to hear from the leader before it starts an election. [500ms]" placeholder:"DURATION"`
	SnapshotBytes int64         `envconfig:"HOLT_SNAPSHOT_BYTES" reads:"size" help:"Take a snapshot when the log has grown by this many bytes, or by more if the tree or the history is large. Each log entry counts as at least 1 KiB. [67108864]" placeholder:"N"`
	DiskReserve   uint64        `envconfig:"HOLT_DISK_RESERVE" reads:"size" help:"Free disk space, in bytes, below which only deletes are accepted. 0 disables the reserve. [268435456]" placeholder:"N"`
	DigestEvery   time.Duration `envconfig:"HOLT_DIGEST_EVERY" help:"Interval at which members compare digests of their state and verify it in memory. 0 disables both. [1m]" placeholder:"DURATION"`
	Upgrade       string        `envconfig:"HOLT_UPGRADE" help:"When the cluster version rises: auto, once every member has been upgraded, or manual, with holt cluster upgrade. [auto]" placeholder:"MODE"`
	AwaitData     bool          `envconfig:"HOLT_AWAIT_DATA" help:"Make a new cluster serve no client until a restore or an exact import has completed. It has no effect on a cluster that has data."`
	Seed          string        `envconfig:"HOLT_SEED" reads:"path" help:"YAML or JSON file, or directory, with the first data of a new cluster, for development and tests. /dev/null is an empty seed. Any other cluster ignores it." placeholder:"SOURCE" completes:"file"`
	SeedValues    string        `envconfig:"HOLT_SEED_VALUES" help:"How the seed's strings are read, as with holt apply --values: typed or text." placeholder:"MODE"`
	SeedSlashes   string        `envconfig:"HOLT_SEED_SLASHES" help:"How a slash in one of the seed's keys is read, as with holt apply --slashes: split or escape." placeholder:"MODE"`

	BackupDir   string        `envconfig:"HOLT_BACKUP_DIR" reads:"path" help:"Directory for this member's scheduled backups, or s3://BUCKET/PREFIX. Each member needs its own directory, but all may share a prefix." placeholder:"DIR" completes:"file"`
	BackupEvery time.Duration `envconfig:"HOLT_BACKUP_EVERY" help:"Interval between scheduled backups. 0 disables them. Requires HOLT_BACKUP_DIR. A backup is skipped if nothing has changed. [0]" placeholder:"DURATION"`
	BackupKeep  int           `envconfig:"HOLT_BACKUP_KEEP" help:"Number of this cluster's scheduled backups to keep. [24]" placeholder:"N"`

	BackupRecipients []string `envconfig:"HOLT_BACKUP_RECIPIENTS" help:"Public age keys to which scheduled backups, and the files of holt snapshot save, are encrypted. [none]" placeholder:"KEY"`

	AcceptedFindings []string `envconfig:"HOLT_ACCEPTED_FINDINGS" help:"Checks of holt doctor, such as open_cluster, whose warnings this member reports as notes. Critical findings stay critical. [none]" placeholder:"CHECK"`

	UIBanner   string `envconfig:"HOLT_UI_BANNER" reads:"line" name:"ui-banner" help:"Banner at the top of the web UI, as text or colour:text. The colours are red (the default), orange, green, blue, purple and grey." placeholder:"TEXT"`
	UIReadOnly bool   `envconfig:"HOLT_UI_READ_ONLY" name:"ui-read-only" help:"Make the web UI read-only. The API still accepts writes."`

	LogLevel  string `envconfig:"HOLT_LOG_LEVEL" help:"Log level: debug, info, warn or error. At debug, every request is logged. [info]" placeholder:"LEVEL"`
	LogFormat string `envconfig:"HOLT_LOG_FORMAT" help:"Log format: text or json. [text]" placeholder:"FORMAT"`

	PprofAddr string `envconfig:"HOLT_PPROF_ADDR" help:"Address that serves Go profiles at /debug/pprof/. It must be a loopback address, because profiles can reveal data. [disabled]" placeholder:"HOST:PORT"`
	AccessLog bool   `envconfig:"HOLT_ACCESS_LOG" help:"Log one line for each request, at level info."`
	AuditLog  string `envconfig:"HOLT_AUDIT_LOG" reads:"path" help:"File to which a JSON line is appended for each write, denial, failed login and administrative action. - means standard output. [disabled]" placeholder:"FILE" completes:"file"`

	CORSOrigins    []string `envconfig:"HOLT_CORS_ORIGINS" name:"cors-origins" help:"Origins whose web pages may use the API, such as https://app.example. * allows anonymous reads from any page. [none]" placeholder:"ORIGIN"`
	TrustedProxies []string `envconfig:"HOLT_TRUSTED_PROXIES" help:"Addresses and CIDR ranges of proxies whose X-Forwarded-For header is trusted. The header is used only for the access and audit logs, the history, the session list, fair shares and the rate limit on failed logins." placeholder:"CIDR"`
	ProxyProtocol  bool     `envconfig:"HOLT_PROXY_PROTOCOL" help:"Accept PROXY protocol headers from HOLT_TRUSTED_PROXIES on the HTTP and ZooKeeper ports. The address in a header replaces the proxy's everywhere, including in ACLs."`
}

func defaults() Config {
	return Config{
		Voter: true, HTTPAddr: "127.0.0.1:7070", RaftAddr: "127.0.0.1:7071", DataDir: DefaultDataDir, MaxDataBytes: znode.DefaultDataBytes,
		MaxRequests: limits.DefaultMaxRequests, MaxStreams: limits.DefaultMaxStreams, SessionTimeoutMin: service.DefaultMinSessionTimeout,
		SessionTimeoutMax: service.DefaultMaxSessionTimeout, WriteWait: service.DefaultWriteWait, Heartbeat: raftfsm.DefaultHeartbeat,
		SnapshotBytes: raftfsm.SnapshotBytes, DiskReserve: raftfsm.DefaultDiskReserve, DigestEvery: raftfsm.DefaultDigestEvery, LogLevel: "info", LogFormat: "text",
		BackupKeep: defaultBackupKeep, Upgrade: autoUpgrade,
	}
}

// Load merges the given flags, the environment and the defaults, in that order of precedence, and validates the result.
// It may rewrite the variables of Config while it runs, so no other goroutine may use them until it returns.
func Load(flags Config, given func(flag string) bool) (Config, error) {
	cfg := defaults()
	if err := cfg.readEnvironment(given); err != nil {
		return Config{}, configError{err}
	}
	into := reflect.ValueOf(&cfg).Elem()
	for f, value := range reflect.ValueOf(flags).Fields() {
		if given(setting.Flag(f)) { // An explicit zero or false also overrides the default.
			into.FieldByIndex(f.Index).Set(value)
		}
	}
	cfg, err := cfg.withSecret()
	if err == nil {
		cfg, err = cfg.withSuperPassword()
	}
	if err == nil {
		cfg, err = cfg.withPodRole()
	}
	if err == nil {
		err = cfg.check()
	}
	if err != nil {
		return Config{}, configError{err}
	}
	return cfg, nil
}

// readEnvironment lets envconfig fill c, except for the fields whose flags were given. If several variables are invalid,
// it reports the first in the order of the fields.
//
// envconfig reads only the process's environment, and its rules differ from the documented ones: 010 is octal, white
// space is part of a value, and an empty number is an error. The variables are therefore normalized before it runs, and
// restored afterwards.
func (c *Config) readEnvironment(given func(flag string) bool) error {
	config := reflect.TypeFor[Config]()
	var malformed error // The variables from this one on are hidden, so an error from envconfig concerns an earlier one.
	for f := range config.Fields() {
		name := setting.Variable(f)
		text, isSet := os.LookupEnv(name)
		if !isSet {
			continue
		}
		// An empty variable counts as unset, because Compose passes unset variables as "".
		ignored := malformed != nil || given(setting.Flag(f)) || strings.TrimSpace(text) == ""
		normalized, err := setting.Normalize(text, f.Tag.Get("reads"), f.Type)
		if err != nil && !ignored {
			malformed = fmt.Errorf("%s %w", name, err)
		}
		isEmptyList := f.Type.Kind() == reflect.Slice && normalized == ""
		switch {
		case ignored || malformed != nil || isEmptyList:
			err = os.Unsetenv(name)
		case normalized != text:
			err = os.Setenv(name, normalized)
		default:
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		defer os.Setenv(name, text)
	}

	err := envconfig.Process("", c)
	if invalid, ok := errors.AsType[*envconfig.ParseError](err); ok { // Its message includes the value.
		f, _ := config.FieldByName(invalid.FieldName)
		return fmt.Errorf("%s %w", invalid.KeyName, setting.Explain(invalid.Err, f.Type))
	}
	if err != nil {
		return err
	}
	return malformed
}

// precondition is the value of HOLT_REQUIRE_PRECONDITION, which selects the writes that require a precondition.
type precondition uint8

const (
	preconditionOptional     precondition = iota // false
	preconditionSingleWrites                     // true: a PUT or DELETE of a znode
	preconditionInTxns                           // all: also set and delete operations in transactions and pipelines
)

// Set parses the value of the flag or variable.
func (p *precondition) Set(value string) error {
	switch strings.ToLower(value) {
	case "all":
		*p = preconditionInTxns
	case "true", "t", "1", "yes":
		*p = preconditionSingleWrites
	case "false", "f", "0", "no":
		*p = preconditionOptional
	default:
		return errors.New("is not true, false or all")
	}
	return nil
}

// IsBool reports that the flag may be given without a value, which means true.
func (*precondition) IsBool() bool { return true }

// urlLogin matches the user and the password in a URL.
var urlLogin = regexp.MustCompile(`://[^/\s]*@`)

// publicSettings maps each variable to its value, with placeholders for the secrets. A field that holds a secret must have
// the type secret or be listed here.
func (c Config) publicSettings() map[string]string {
	if name, _, isSet := strings.Cut(c.Super, ":"); isSet {
		c.Super = name + ":" + secret(c.Super).String()
	}
	c.KerberosRules = strings.Join(strings.Fields(c.KerberosRules), " ") // Each value is shown on one line.
	settings := make(map[string]string)
	for field, value := range reflect.ValueOf(c).Fields() {
		var text string
		switch v := value.Interface().(type) {
		case []string:
			text = strings.Join(v, ",")
		case setting.Size:
			if v.IsSet {
				text = strconv.FormatInt(v.Bytes, 10)
			}
		default:
			text = fmt.Sprint(v)
		}
		settings[setting.Variable(field)] = urlLogin.ReplaceAllString(text, "://[secret]@")
	}
	return settings
}

// environmentFile returns the public settings as lines of the form NAME=value.
func (c Config) environmentFile() string {
	settings := c.publicSettings()
	var b strings.Builder
	for _, variable := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&b, "%s=%s\n", variable, settings[variable])
	}
	return b.String()
}
