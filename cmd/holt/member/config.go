package member

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/kelseyhightower/envconfig"

	"holt/cmd/holt/setting"
	"holt/httpapi"
	"holt/raftfsm"
	"holt/raftfsm/znode"
)

// DefaultDataDir is where a member keeps what it holds unless it is told otherwise.
const DefaultDataDir = "./holt-data"

// Config is what holt serve can be told, by variable or flag of the same name. The defaults are no zero values and come with Load, so that an
// empty variable counts as unset, as an unset flag does.
type Config struct {
	Name          string `reads:"name" help:"This member's name. It is kept in the data folder and never changes. [host name]" placeholder:"NAME"`
	HTTPAddr      string `name:"http-addr" help:"Address to listen on for clients; :PORT listens on all addresses of this machine. [127.0.0.1:7070]" placeholder:"HOST:PORT"`
	URL           string `name:"url" help:"URL by which clients and other members reach this member. [as in the cluster list, else http:// and the address]" placeholder:"URL"`
	RaftAddr      string `help:"Address to listen on for other members. [127.0.0.1:7071]" placeholder:"HOST:PORT"`
	RaftAdvertise string `help:"Address by which other members reach this member; a host name is resolved at each connection. [as in the cluster list, else the address]" placeholder:"HOST:PORT"`
	DataDir       string `reads:"path" help:"Folder for the log, the snapshots and the member's identity. [./holt-data]" placeholder:"DIR" completes:"file"`
	Cluster       string `reads:"list" help:"First start only: all members of the cluster, the same list on each. [this one alone]" placeholder:"NAME=RAFT_ADDR=URL,…"`

	Join  []string `help:"First start only: members of the cluster to join. Without it, a new cluster begins." placeholder:"URL"`
	Voter bool     `help:"Whether a member that joins votes once it has caught up. If not, it is an observer: it serves reads and streams and forwards writes. [true]"`

	PeerSecret     secret `reads:"secret" help:"Secret that all members share, 16 characters or more. Required unless they are all on this machine or have certificates." placeholder:"SECRET"`
	PeerSecretFile string `reads:"path" help:"File to read that secret from." placeholder:"FILE" completes:"file"`

	TLSCert     string `reads:"path" name:"tls-cert" help:"Certificate to serve clients in HTTPS with, in PEM. It, its key and the CA are read again when they change." placeholder:"FILE" completes:"file"`
	TLSKey      string `reads:"path" name:"tls-key" help:"Key of that certificate." placeholder:"FILE" completes:"file"`
	TLSClientCA string `reads:"path" name:"tls-client-ca" help:"CA whose certificates say who a client is, for ACLs." placeholder:"FILE" completes:"file"`
	TLSOptional bool   `name:"tls-optional" help:"Also serve clients without TLS, at the same port: while they move to HTTPS."`

	PeerTLSCert     string `reads:"path" name:"peer-tls-cert" help:"Certificate by which the other members know this one, in PEM. With it, members speak TLS." placeholder:"FILE" completes:"file"`
	PeerTLSKey      string `reads:"path" name:"peer-tls-key" help:"Key of that certificate." placeholder:"FILE" completes:"file"`
	PeerTLSCA       string `reads:"path" name:"peer-tls-ca" help:"CA of all members' certificates." placeholder:"FILE" completes:"file"`
	PeerTLSOptional bool   `name:"peer-tls-optional" help:"Also speak without TLS to members that have no certificate yet: while a cluster moves."`

	CA string `reads:"path" name:"ca" help:"CA of the URLs of other members, besides the system's and that of HOLT_PEER_TLS_CA." placeholder:"FILE" completes:"file"`

	Super string `help:"Who may everything whatever ACLs say, as user:base64(sha256(user:password)). The same on every member." placeholder:"USER:HASH"`

	UsersFile    string `reads:"path" help:"List of the users that may log in, as holt user add writes it. It is read again when it changes. Without it, any user with any password is somebody." placeholder:"FILE" completes:"file"`
	RequireLogin bool   `help:"Refuse requests without a login, but for /livez, /readyz and the web page. Needs HOLT_USERS_FILE or HOLT_TLS_CLIENT_CA."`

	MaxDataBytes        int           `help:"Maximum data of a znode, in bytes. [1048576, which is also the most]" placeholder:"N"`
	MaxRequests         int           `help:"Maximum number of requests served at once. [4096]" placeholder:"N"`
	AllowedHosts        []string      `help:"Further host names by which clients may call this server; * allows all. [localhost, addresses of this machine, names in the members' URLs]" placeholder:"NAME"`
	RequirePrecondition precondition  `help:"Refuse to overwrite or delete without If-Match or If-None-Match. With all, also in transactions and pipelines without version, czxid or a check of the path."`
	MaxStreams          int           `help:"Maximum number of event streams and long polls at once. They do not count as requests. [20000]" placeholder:"N"`
	SessionTimeoutMin   time.Duration `help:"Shortest timeout of a session. A client that asks for less gets this. [2s]" placeholder:"DURATION"`
	SessionTimeoutMax   time.Duration `help:"Longest timeout of a session. A client that asks for more gets this. [1h]" placeholder:"DURATION"`
	WriteWait           time.Duration `help:"How long a request waits for the outcome of its write. [10s]" placeholder:"DURATION"`

	Heartbeat     time.Duration `help:"How long a follower waits for its leader before it starts an election. [500ms]" placeholder:"DURATION"`
	SnapshotBytes int64         `help:"Minimum of log, in bytes, that is applied between two snapshots. [67108864]" placeholder:"N"`
	DiskReserve   uint64        `help:"Free space on the disk, in bytes, below which only deletes are accepted; 0 turns this off. [268435456]" placeholder:"N"`
	DigestEvery   time.Duration `help:"How often members compare their states; 0 for never. [1m]" placeholder:"DURATION"`

	BackupDir   string        `reads:"path" help:"Folder for scheduled backups of this member. Members must not share one." placeholder:"DIR" completes:"file"`
	BackupEvery time.Duration `help:"Time between scheduled backups; 0 for none. Needs HOLT_BACKUP_DIR. None is written while nothing changes. [0]" placeholder:"DURATION"`
	BackupKeep  int           `help:"Number of scheduled backups to keep. [24]" placeholder:"N"`

	UIBanner   string `reads:"line" name:"ui-banner" help:"A line above every view of the web page, as text or colour:text. Colours: red (the default), orange, green, blue, purple, grey." placeholder:"TEXT"`
	UIReadOnly bool   `name:"ui-read-only" help:"The web page offers no changes. The API still accepts them."`

	LogLevel  string `help:"debug, info, warn or error; debug logs each request. [info]" placeholder:"LEVEL"`
	LogFormat string `help:"text or json. [text]" placeholder:"FORMAT"`

	PprofAddr string `help:"Address for profiles of the process (/debug/pprof/). It must be a loopback address, since profiles show data. [nowhere]" placeholder:"HOST:PORT"`
	AccessLog bool   `help:"Log each request as one line, at level info."`

	TrustedProxies []string `help:"Addresses and CIDRs of proxies whose X-Forwarded-For names the client in the access log, in the list of sessions, and where failed logins are counted. It is used for nothing else." placeholder:"CIDR"`
}

func defaults() Config {
	return Config{
		Voter: true, HTTPAddr: "127.0.0.1:7070", RaftAddr: "127.0.0.1:7071", DataDir: DefaultDataDir, MaxDataBytes: znode.MaxDataBytes,
		MaxRequests: httpapi.DefaultMaxRequests, MaxStreams: httpapi.DefaultMaxStreams, SessionTimeoutMin: httpapi.DefaultMinSessionTimeout,
		SessionTimeoutMax: httpapi.DefaultMaxSessionTimeout, WriteWait: httpapi.DefaultWriteWait, Heartbeat: raftfsm.DefaultHeartbeat,
		SnapshotBytes: raftfsm.SnapshotBytes, DiskReserve: raftfsm.DefaultDiskReserve, DigestEvery: raftfsm.DefaultDigestEvery, LogLevel: "info", LogFormat: "text",
		BackupKeep: defaultBackupKeep,
	}
}

// Load joins the flags that were given, the environment and the defaults, in this order, and checks the whole.
func Load(flags Config, given func(flag string) bool) (Config, error) {
	cfg := defaults()
	texts, err := settingTexts()
	if err != nil {
		return Config{}, configError{err}
	}
	into, from := reflect.ValueOf(&cfg).Elem(), reflect.ValueOf(flags)
	for i, text := range texts {
		f := into.Type().Field(i)
		switch {
		case given(setting.Flag(f)): // it may be a zero or a false
			into.Field(i).Set(from.Field(i))
		case strings.TrimSpace(text) != "": // an empty variable is an unset one: compose files set what they pass on to ""
			value := reflect.New(f.Type).Elem()
			if err := setting.Read(text, f.Tag.Get("reads"), value); err != nil {
				return Config{}, configError{fmt.Errorf("%s %w", setting.Variable(f), err)}
			}
			into.Field(i).Set(value)
		}
	}
	if cfg, err = cfg.withSecret(); err == nil {
		err = cfg.check()
	}
	if err != nil {
		return Config{}, configError{err}
	}
	return cfg, nil
}

// settingText is a variable as envconfig finds it; setting.Read makes a value of it.
type settingText string

// Decode is envconfig.Decoder's.
func (t *settingText) Decode(text string) error {
	*t = settingText(text)
	return nil
}

// settingTexts are the variables of all fields of Config, in their order, "" where there is none.
func settingTexts() ([]string, error) {
	config := reflect.TypeFor[Config]()
	fields := make([]reflect.StructField, config.NumField())
	for i := range fields {
		f := config.Field(i)
		tag := reflect.StructTag(fmt.Sprintf("envconfig:%q", setting.Variable(f)))
		fields[i] = reflect.StructField{Name: f.Name, Type: reflect.TypeFor[settingText](), Tag: tag}
	}
	found := reflect.New(reflect.StructOf(fields))
	if err := envconfig.Process("", found.Interface()); err != nil {
		return nil, err
	}
	texts := make([]string, len(fields))
	for i := range texts {
		texts[i] = found.Elem().Field(i).String()
	}
	return texts, nil
}
